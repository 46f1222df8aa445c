import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/recovery-model.test.ts');
