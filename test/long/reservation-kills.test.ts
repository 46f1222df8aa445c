import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../system/reservation-kills.test.ts');
