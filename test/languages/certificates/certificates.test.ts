import { CLIENTS, testStockClients } from './stock-clients.ts';

testStockClients(CLIENTS, 22_905);
