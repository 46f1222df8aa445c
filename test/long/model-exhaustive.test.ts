import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../model/exhaustive.test.ts');
