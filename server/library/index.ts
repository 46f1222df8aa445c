// The entry point of `atomicraft-raft`: the Raft library and a way to run it on disk and gRPC.
export * from '../raft/index.ts';
export { startNode, type StartNodeOptions, type StartNodeTls } from './start-node.ts';
