import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../integration/resp-differential.test.ts');
