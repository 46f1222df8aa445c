import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../model/recovery.test.ts');
