import { CLIENTS, testStockClients } from './stock-clients.ts';

testStockClients(CLIENTS);
