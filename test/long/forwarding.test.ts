import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../integration/forwarding.test.ts');
