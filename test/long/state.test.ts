import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../unit/atomic/state/memory.test.ts');
await import('../unit/atomic/state/operations.test.ts');
