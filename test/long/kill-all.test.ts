import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/kill-all.test.ts');
