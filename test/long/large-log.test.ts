import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../integration/large-log.test.ts');
