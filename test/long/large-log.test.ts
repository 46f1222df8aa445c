import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/large-log.test.ts');
