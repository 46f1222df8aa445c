import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/reservation-expiry.test.ts');
