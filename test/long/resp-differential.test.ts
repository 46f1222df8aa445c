import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/resp-differential.test.ts');
