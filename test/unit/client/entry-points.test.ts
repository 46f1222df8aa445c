// A name that an entry point exports is public API, so adding or removing one needs a changelog entry.
import { expect, it } from '@jest/globals';
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { API } from 'typescript/sync';

const APPLICATION = `
  AddOptions AddResult Allowance AllowanceOptions Amounts AtomicClient AtomicError
  AtomicErrorCode BlockAllocator BlockAllocatorOptions CallOptions ChangeResult ClientTls
  CompareExchangeResult CompareExchangeValues ConnectOptions Counter CounterPage CreateOptions
  CreateResult DeleteOptions DescribeOptions Description DrawOperation DrawResult ExchangeOptions GetOptions Hold Holder
  Int64 Key KeyKind KeyOperation ListOptions Lock LockOptions LockedWork LookupResult MemoryUsage
  OnceAddResult OnceDrawResult OnceOptions OnceTransactionResult
  OperationResults Outcome ReadConsistency Reservation ReservationInfo ReservationsOptions
  ReserveOptions SetOptions Source ThrottleOptions ThrottleRate ThrottleResult TransactionOperation
  TransactionResult WriteOptions connect`;
const ADMINISTRATION = `
  Guard KeyspaceInfo MemberList MemberStatus MembershipChange MembershipClient
  MembershipClientOptions MembershipError RangeGrant ReplicaClient ReplicaClientOptions
  ReplicaGuard ReplicaResetPlan ReplicaStatus ReplicaTls SequenceStatus SequenceValue SetResult
  TlsIdentity identityFrom`;

/** Returns the names of the values and types that a file exports, in order. */
function exportsOf(file: string): string[] {
  using api = new API();
  const program = api.createProgram([resolve(file)], { noLib: true, types: [] });
  const { checker } = program.getProject();
  const source = program.getSourceFile(resolve(file)) ?? assert.fail(`${file} is missing`);
  const module = checker.getSymbolAtLocation(source) ?? assert.fail(`${file} is not a module`);
  return checker
    .getExportsOfModule(module)
    .map(({ name }) => name)
    .toSorted();
}

it.each([
  ['client/index.ts', APPLICATION],
  ['client/admin/index.ts', ADMINISTRATION],
])('%s exports only its public API', (file, names) => {
  expect(exportsOf(file)).toEqual(names.trim().split(/\s+/));
});
