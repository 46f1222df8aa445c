import { LONG_CLIENTS, testStockClients } from '../languages/certificates/stock-clients.ts';

testStockClients(LONG_CLIENTS);
