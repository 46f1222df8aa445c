import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../unit/operator/recovery/recovery-model.test.ts');
