import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../languages/failover.test.ts');
