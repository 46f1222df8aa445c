// The entry point of `atomicraft-raft`: the Raft library and a way to run it on disk and gRPC.
import { nodeVersionProblem } from '../../common/process/node-version.ts';

export * from '../raft/index.ts';
export { startNode, type StartNodeOptions, type StartNodeTls } from './start-node.ts';

const problem = nodeVersionProblem('atomicraft-raft');
if (problem !== undefined) throw new Error(problem);
