import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../model/correction.test.ts');
