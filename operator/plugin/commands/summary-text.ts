import type { BackupSummary } from '../../api/cluster/backup-spec.ts';
import { ruleName } from '../../api/cluster/sequences.ts';
import { locationText } from '../../resources/backup-location.ts';
import type { MemberSummary } from '../observe/member-summary.ts';
import type { StatusSummary } from '../observe/status-summary.ts';
import type { ClusterProblem } from '../../api/cluster/cluster-status.ts';
import { ruleOf } from '../../api/conditions/recorded-problems.ts';
import { STALL_RULES, type StallRule } from '../../api/conditions/stall-rules.ts';
import type { ClusterEvent } from '../kube/events.ts';
import { durationText, sectionLines, tableText, type Column } from '../render/text.ts';
import { shortPeerIds } from '../../../common/model/peer-id.ts';

type Operation = NonNullable<StatusSummary['operation']>;

const COLUMNS: readonly Column<MemberSummary>[] = [
  { name: 'POD', cell: ({ pod }) => pod },
  { name: 'NODE', cell: ({ node }) => node },
  { name: 'ROLE', cell: ({ role }) => role },
  { name: 'STATE', cell: ({ state }) => state },
  { name: 'APPLIED', cell: ({ appliedIndex }) => appliedIndex, right: true },
  { name: 'LAG', cell: ({ lag }) => lag, right: true },
  { name: 'VERSION', cell: ({ version }) => version },
];

const EVENTS: readonly Column<ClusterEvent & { readonly age: string }>[] = [
  { name: 'AGE', cell: ({ age }) => age },
  { name: 'TYPE', cell: ({ type }) => type },
  { name: 'REASON', cell: ({ reason }) => reason },
  { name: 'OBJECT', cell: ({ object }) => object },
  { name: 'MESSAGE', cell: ({ note, count }) => (count > 1 ? `${note} (${count} times)` : note) },
];

/** Formats a cluster's leader, members, current operation and problems. */
export function summaryText(summary: StatusSummary, now: Date): string {
  const { members, operation, problems, notes, advice, missingPermissions } = summary;
  const [head = '', ...rows] = tableText(COLUMNS, members);
  const marked = (row: string, at: number): string => `${markOf(members[at])} ${row}`;
  // The event of a problem would repeat it, or give advice that no longer holds.
  const events = summary.events
    .filter(({ reason, object }) => object !== summary.name || ruleOf(reason) === undefined)
    .map((event) => ({ ...event, age: durationText(now.getTime() - event.atMs) }));
  const lines = [
    ...staleLines(summary.stale),
    `${summary.namespace}/${summary.name}: ${headline(summary)}`,
    groupText(summary, { withCommitIndex: true }),
    ...section(members.length === 0 ? [] : [`  ${head}`, ...rows.map(marked)]),
    ...(operation === undefined
      ? []
      : ['', operationText(shownOperation(operation, problems), now)]),
    ...section(backupLines(summary, now)),
    ...section(sequenceLines(summary)),
    ...section(liveLines(summary)),
    ...section(notes),
    ...sectionLines([
      ['Problems:', problems.flatMap((problem) => problemLines(problem, now))],
      ['Suggested actions:', [...deadlineAdvice(summary), ...advice]],
      ['Events:', events.length === 0 ? [] : tableText(EVENTS, events)],
    ]),
    ...section(missingPermissions),
  ];
  return shortPeerIds(lines.join('\n'));
}

/** Quotes the message of Ready only if neither the operation nor a problem says the same. */
function headline({ status, stalled, message, operation, problems }: StatusSummary): string {
  const isExplained = problems.some(({ kind, resolved }) => {
    const { blocksReady, stalls, setting } = ruleOf(kind) ?? {};
    const stallsNow = stalled !== undefined && (stalls ?? setting) !== undefined;
    return resolved !== true && (blocksReady !== undefined || stallsNow);
  });
  const state = stalled === undefined ? status : `Stalled (${stalled})`;
  return isExplained || operation !== undefined ? state : `${state}, ${message}`;
}

/** An operation that only waits for a problem has that problem's message. */
function shownOperation(operation: Operation, problems: readonly ClusterProblem[]): Operation {
  const awaited = problems.find(({ message }) => message === operation.message);
  return awaited === undefined ? operation : { ...operation, message: `see ${awaited.kind} below` };
}

function deadlineAdvice({ status, stalled }: StatusSummary): readonly string[] {
  const rules: Readonly<Record<string, StallRule>> = STALL_RULES;
  const rule = stalled === 'ProgressDeadlineExceeded' ? rules[status] : undefined;
  return rule?.when === 'overdue' && rule.remedy !== undefined ? [rule.remedy] : [];
}

function problemLines(problem: ClusterProblem, now: Date): readonly string[] {
  const { kind, severity, since, resolved, message, remedy } = problem;
  if (resolved === true) return [`${kind} (resolved): ${message}`];
  const age = durationText(now.getTime() - Date.parse(since));
  return [`${kind} (${severity}, for ${age}): ${message}`, `  Remedy: ${remedy}`];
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

/** Lists what Kubernetes and the members report now, unless a recorded problem covers it. */
function liveLines({ members, problems, stale }: StatusSummary): readonly string[] {
  return members.flatMap(({ pod, error, problems: detected = [] }) => {
    const recorded = problems.filter(({ subject }) => subject === pod);
    const isCovered =
      stale === undefined && recorded.some(({ kind }) => kind !== 'MemberUnhealthy');
    const isNew = ({ kind }: { readonly kind: string }): boolean =>
      ![...recorded, ...problems.filter((one) => one.kind === 'HistoryConflict')].some(
        (one) => one.kind === kind,
      );
    return [
      ...(error === undefined || isCovered ? [] : [`${pod}: ${error}`]),
      ...detected
        .filter(isNew)
        .map(
          ({ kind, active, message }) =>
            `${pod}: ${kind}${active ? '' : ' (resolved)'}: ${message}`,
        ),
    ];
  });
}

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

export function operationText({ type, message, startedAt }: Operation, now: Date): string {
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
    ...staleLines(summary.stale).map((line) => `${group}: ${line}`),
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
    ...[...summary.unhealthy, ...summary.advice, ...summary.missingPermissions].map(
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
  | 'members'
  | 'problems'
  | 'unhealthy'
  | 'notes'
  | 'advice'
  | 'events'
  | 'missingPermissions'
  | 'message'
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
