import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../integration/exactly-once.test.ts');
