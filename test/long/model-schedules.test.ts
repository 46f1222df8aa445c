import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../model/schedules.test.ts');
