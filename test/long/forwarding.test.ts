import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/forwarding.test.ts');
