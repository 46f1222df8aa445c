import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../languages/redis/failover.test.ts');
