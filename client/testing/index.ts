/** The public API of `atomicraft/testing`: records client operations and checks linearizability. */
export {
  historyFromJson,
  HistoryRecorder,
  historyToJson,
  type History,
  type HistoryCall,
  type HistoryOperation,
  type HistoryResult,
  type OpenCall,
} from './history.ts';
export { checkHistory, operationText, type Verdict, type Violation } from './verdict.ts';
