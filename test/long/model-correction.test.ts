import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/planner-correction.test.ts');
