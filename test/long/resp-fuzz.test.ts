import { useLongBudget } from '../support/budget.ts';

useLongBudget();
await import('../fuzz/resp.test.ts');
