import { afterAll } from '@jest/globals';
import { releasePorts } from './network/port-lease.ts';

afterAll(releasePorts);
