import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../integration/kill-all.test.ts');
