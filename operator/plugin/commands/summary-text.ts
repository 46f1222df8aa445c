import type { BackupSummary } from '../../api/cluster/backup-spec.ts';
import { ruleName } from '../../api/cluster/sequences.ts';
import { locationText } from '../../resources/backup-location.ts';
import type { MemberSummary } from '../observe/member-summary.ts';
import type { StatusSummary } from '../observe/status-summary.ts';
import { durationText, tableText, type Column } from '../render/text.ts';
import { shortPeerIds } from '../../../common/model/peer-id.ts';

const COLUMNS: readonly Column<MemberSummary>[] = [
  { name: 'POD', cell: ({ pod }) => pod },
  { name: 'NODE', cell: ({ node }) => node },
  { name: 'ROLE', cell: ({ role }) => role },
  { name: 'STATE', cell: ({ state }) => state },
  { name: 'APPLIED', cell: ({ appliedIndex }) => appliedIndex, right: true },
  { name: 'LAG', cell: ({ lag }) => lag, right: true },
  { name: 'VERSION', cell: ({ version }) => version },
];

/** Formats a cluster's leader, members, current operation and unhealthy conditions. */
export function summaryText(summary: StatusSummary, now: Date): string {
  const { members, operation, unhealthy, missingPermissions } = summary;
  const [head = '', ...rows] = tableText(COLUMNS, members);
  const marked = (row: string, at: number): string => `${markOf(members[at])} ${row}`;
  return [
    `${summary.namespace}/${summary.name}: ${summary.status}, ${shortPeerIds(summary.message)}`,
    ...staleLines(summary.stale),
    groupText(summary, { withCommitIndex: true }),
    ...section(members.length === 0 ? [] : [`  ${head}`, ...rows.map(marked)]),
    ...(operation === undefined ? [] : ['', operationText(operation, now)]),
    ...section(backupLines(summary, now)),
    ...section(sequenceLines(summary)),
    ...section(errorLines(summary).map(shortPeerIds)),
    ...section(unhealthy.map(shortPeerIds)),
    ...section(missingPermissions),
  ].join('\n');
}

export function staleLines(stale: string | undefined): readonly string[] {
  return stale === undefined ? [] : [`Warning: ${stale}`];
}

function section(lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ['', ...lines];
}

function backupLines({ backup, restored }: StatusSummary, now: Date): readonly string[] {
  const { lastComplete, nextScheduleTime } = backup ?? {};
  return [
    restored === undefined ? undefined : `Restored: ${restored}`,
    backup === undefined ? undefined : `Last backup: ${lastBackupText(lastComplete, now)}`,
    nextScheduleTime === undefined ? undefined : `Next backup: ${nextScheduleTime}`,
  ].filter((line) => line !== undefined);
}

function lastBackupText(last: BackupSummary['lastComplete'], now: Date): string {
  if (last === undefined) return 'none is complete';
  const { name, startedAt, counters, location } = last;
  const age = durationText(now.getTime() - Date.parse(startedAt));
  return `${name}, ${age} old, ${counters} counters, in ${locationText(location)}`;
}

function sequenceLines({ sequences }: StatusSummary): readonly string[] {
  const { rules = [], warnings = [] } = sequences ?? {};
  return [
    ...rules.map((rule) => {
      const protection = rule.protected ? 'protected' : 'not protected yet';
      return `Sequence ${ruleName(rule)}: ${rule.state}, ${protection}`;
    }),
    ...warnings.map((warning) => `Warning of the last range Job: ${warning}`),
  ];
}

function errorLines({ members }: StatusSummary): readonly string[] {
  return members.flatMap((member) => {
    const { pod, error } = member;
    return [error, problemsText(member)].flatMap((text) =>
      text === undefined ? [] : `${pod}: ${text}`,
    );
  });
}

/** Lists only the kinds, because the conditions quote the messages. */
function problemsText({ problems }: MemberSummary): string | undefined {
  return problems?.map(({ kind, active }) => (active ? kind : `${kind} (resolved)`)).join(', ');
}

/** Returns `*` for the leader and `!` for a member that is not participating. */
function markOf(member: MemberSummary | undefined): string {
  if (member?.role === 'Leader') return '*';
  return member?.state === 'Participating' ? ' ' : '!';
}

function groupText(
  summary: StatusSummary,
  { withCommitIndex }: { readonly withCommitIndex: boolean },
): string {
  const { leader, term, voters, quorum, faultTolerance, committedIndex, version, tlsMode } =
    summary;
  const parts = [
    leader === undefined ? 'no leader' : `leader ${leader}`,
    term === undefined ? undefined : `term ${term}`,
    quorum === undefined ? undefined : `quorum ${quorum} of ${voters ?? '?'}`,
    faultTolerance === undefined ? undefined : `fault tolerance ${faultTolerance}`,
    !withCommitIndex || committedIndex === undefined ? undefined : `committed ${committedIndex}`,
    version === undefined ? undefined : `version ${version}`,
    summary.dataFormat === undefined ? undefined : `format ${summary.dataFormat}`,
    tlsMode === undefined ? undefined : `TLS mode ${tlsMode}`,
  ];
  return parts.filter((part) => part !== undefined).join(', ');
}

export function operationText(
  { type, message, startedAt }: NonNullable<StatusSummary['operation']>,
  now: Date,
): string {
  return `${type} for ${durationText(now.getTime() - Date.parse(startedAt))}: ${message}`;
}

/** Formats one line for the cluster and one per member, without values that change constantly. */
export function eventLines(summary: StatusSummary): readonly string[] {
  const { namespace, name, members, operation } = summary;
  const group = `${namespace}/${name}`;
  const lastBackup = summary.backup?.lastComplete?.name;
  const operationSuffix =
    operation === undefined ? '' : `; ${operation.type}: ${operation.message}`;
  return [
    `${group}: ${summary.status}, ${groupText(summary, { withCommitIndex: false })}${operationSuffix}`,
    ...members.map((member) => {
      const { pod, node, role, state, version, error } = member;
      return [
        `${group}: ${pod}`,
        role,
        state,
        `on ${node ?? '-'}`,
        version,
        error,
        problemsText(member),
      ]
        .filter((part) => part !== undefined)
        .join(', ');
    }),
    ...(lastBackup === undefined ? [] : [`${group}: backup ${lastBackup} is complete`]),
    ...[...staleLines(summary.stale), ...summary.unhealthy, ...summary.missingPermissions].map(
      (line) => `${group}: ${line}`,
    ),
  ];
}

/** Formats several clusters as a table with one row each. */
export function listText(rows: readonly SummaryRow[]): string {
  return tableText(LIST_COLUMNS, rows).join('\n');
}

/** One row of the cluster list, taken from the AtomicCluster status. */
export type SummaryRow = Omit<
  StatusSummary,
  'members' | 'unhealthy' | 'missingPermissions' | 'message'
> & {
  readonly participating: number;
};

const LIST_COLUMNS: readonly Column<SummaryRow>[] = [
  { name: 'NAMESPACE', cell: ({ namespace }) => namespace },
  { name: 'NAME', cell: ({ name }) => name },
  { name: 'MEMBERS', cell: ({ participating, voters }) => `${participating}/${voters ?? '?'}` },
  { name: 'LEADER', cell: ({ leader }) => leader },
  { name: 'TERM', cell: ({ term }) => term, right: true },
  { name: 'TOLERANCE', cell: ({ faultTolerance }) => faultTolerance, right: true },
  { name: 'STATUS', cell: ({ status }) => status },
  { name: 'VERSION', cell: ({ version }) => version },
  {
    name: 'OPERATION',
    cell: ({ operation }) => operation && `${operation.type}: ${operation.message}`,
  },
];
