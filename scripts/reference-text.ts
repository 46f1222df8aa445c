import { RECOVERY_STATES } from '../operator/api/atomic-cluster-recovery.ts';
import {
  BACKUP_CONDITIONS,
  CONDITIONS,
  RECOVERY_CONDITIONS,
} from '../operator/api/conditions/condition-reasons.ts';
import {
  atomicBackupDefinition,
  atomicClusterDefinition,
  atomicClusterRecoveryDefinition,
} from './crds/crd.ts';
import { RESTORE_STATES } from '../operator/api/cluster/restore-states.ts';
import {
  PROBLEMS,
  STALL_TIMES,
  type ProblemRule,
} from '../operator/api/conditions/problem-kinds.ts';
import { NOT_ALLOWED } from '../operator/api/cluster/pod-template/schema.ts';
import { isStableStatus, type Kind } from './crds/stable-api.ts';
import {
  AFTER_SPEC_CHANGE,
  DEADLINE_MINUTES,
  STALL_RULES,
  type StallRule,
} from '../operator/api/conditions/stall-rules.ts';

type Schema = {
  readonly type?: string;
  /** Names a standard Kubernetes type, whose fields the reference does not repeat. */
  readonly title?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
};

type Field = readonly [path: string, schema: Schema];

type Definition = {
  readonly spec: {
    readonly names: { readonly kind: Kind; readonly shortNames: readonly string[] };
    readonly versions: readonly {
      readonly additionalPrinterColumns: readonly {
        readonly name: string;
        readonly jsonPath: string;
        readonly priority?: number;
      }[];
      readonly schema: { readonly openAPIV3Schema: Schema };
    }[];
  };
};

type Conditions = Readonly<
  Record<string, { readonly meaning: string; readonly reasons: Readonly<Record<string, string>> }>
>;

/** Renders the AtomicCluster reference: fields, columns, conditions and reasons. */
export function clusterReference(): string {
  return referenceText(atomicClusterDefinition() as Definition, CONDITIONS, [
    ...problemText(),
    ...stallText(),
    '## States of a restore',
    '',
    ...table(
      ['`status.restore.state`', 'Meaning'],
      Object.entries(RESTORE_STATES).map(([state, meaning]) => [`\`${state}\``, meaning]),
    ),
    '',
  ]);
}

function problemText(): readonly string[] {
  const rows = Object.entries(PROBLEMS).map(([kind, rule]) => [
    `\`${kind}\``,
    rule.severity,
    rule.meaning,
    rule.blocksReady === undefined ? '' : `\`${rule.blocksReady}\``,
    stallCell(rule),
    rule.remedy,
  ]);
  return [
    '## Problems',
    '',
    '`status.problems` lists these kinds. A problem has the severity `info`, and does not stall, while it may still end by itself.',
    'Every other one causes a warning event with its kind as the reason. The gauge `atomic_cluster_problems` has all of them.',
    '',
    'A problem that blocks `Ready` stalls at the latest when the [deadline](#deadlines-for-stalled) of that reason passes.',
    '',
    ...table(
      ['Kind', 'Severity', 'Meaning', 'Blocks `Ready` as', 'Sets `Stalled`', 'Remedy'],
      rows,
    ),
    '',
  ];
}

function stallCell({ stalls, setting }: ProblemRule): string {
  if (stalls !== undefined) return `as \`${stalls.reason}\`, ${STALL_TIMES[stalls.when]}`;
  return setting === undefined ? '' : `in a healthy group, ${stallCells(setting.rule)[0] ?? ''}`;
}

function stallText(): readonly string[] {
  const { step, retry, copy, margin } = DEADLINE_MINUTES;
  const rules = Object.entries(STALL_RULES).map(([reason, rule]) => [
    `\`${reason}\``,
    ...stallCells(rule),
  ]);
  const delays = Object.entries(AFTER_SPEC_CHANGE).map(([reason, { field }]) => [
    `\`${reason}\``,
    `\`${field}\``,
  ]);
  return [
    '## Deadlines for Stalled',
    '',
    'A cluster that is `Stalled` is never `Ready`, but may be `Available`. The operator reports',
    'a [problem](#problems) if it finds one, and else follows this table. No deadline runs while `spec.paused` is set.',
    '',
    ...table(['Reason of `Ready`', '`Stalled`', 'What to do'], rules),
    '',
    'Progress is a completed step, such as an added voter, an updated pod or an expanded volume. Some deadlines differ:',
    '',
    `- A step in which a restore, a recovery or a snapshot copies the data has ${copy} minutes.`,
    `- A step has at least ${margin} minutes more than the spec tells it to wait: \`canaryDeadline\` plus \`minReadySeconds\`,`,
    '  `memberLossGracePeriod` for a lost volume, or `quorumLossGracePeriod` without a leader.',
    `- \`DiskFull\` has ${step} minutes while the volumes are being expanded.`,
    `- \`SequencesClosed\` has ${retry} minutes if the last range Job failed.`,
    '- These waits have a known cause, and are reported earlier: a node or volume for a restore or check Job after 10 minutes,',
    "  the members' trust in a new CA after 5 minutes, and a missing TLS Secret a minute after a change of the spec.",
    '  A restore or check Job that was killed or could not reach the storage is reported 2 minutes after the restore began.',
    '',
    'A change of the spec restarts the deadline. It also clears these reasons of `Stalled` while the change takes effect:',
    '',
    ...table(['Reason of `Stalled`', 'Reported again after'], delays),
    '',
  ];
}

function stallCells(rule: StallRule): readonly string[] {
  switch (rule.when) {
    case 'never':
      return ['never', ''];
    case 'atOnce':
      return ['at once', 'follow the message'];
    case 'overdue':
      return [
        `after ${DEADLINE_MINUTES[rule.deadline]} minutes without progress`,
        rule.remedy ?? 'follow the message',
      ];
  }
}

/** Renders the AtomicClusterRecovery reference: fields, states, columns, conditions and reasons. */
export function recoveryReference(): string {
  const definition = atomicClusterRecoveryDefinition() as Definition;
  return referenceText(definition, RECOVERY_CONDITIONS, [
    '## States',
    '',
    ...table(
      ['State', 'Meaning'],
      Object.entries(RECOVERY_STATES).map(([state, meaning]) => [`\`${state}\``, meaning]),
    ),
    '',
  ]);
}

/** Renders the AtomicBackup reference: fields, columns, conditions and reasons. */
export function backupReference(): string {
  return referenceText(atomicBackupDefinition() as Definition, BACKUP_CONDITIONS);
}

function referenceText(
  { spec: { names, versions } }: Definition,
  conditions: Conditions,
  more: readonly string[] = [],
): string {
  const [version] = versions;
  const { spec, status } = version?.schema.openAPIV3Schema.properties ?? {};
  const fields = Map.groupBy(fieldsOf(status?.properties ?? {}, ''), ([path]) =>
    isStableStatus(names.kind, path) ? 'stable' : 'internal',
  );
  const columns = version?.additionalPrinterColumns ?? [];
  return [
    `# ${names.kind}`,
    '',
    `Generated by \`npm run generate\` from \`operator/api\`. \`apiVersion: ` +
      `atomicraft.dev/v1alpha1\`, short name \`${names.shortNames.join(', ')}\`,`,
    'category `atomic`.',
    '',
    '## spec',
    '',
    ...fieldTable(fieldsOf(spec?.properties ?? {}, ''), true),
    '',
    '## status',
    '',
    'These fields are stable. The others are [internal](#internal-status-fields).',
    '',
    ...fieldTable(fields.get('stable') ?? [], false),
    '',
    ...more,
    '## Columns of kubectl get',
    '',
    ...table(
      ['Column', 'Field', 'Shown'],
      columns.map(({ name, jsonPath, priority = 0 }) => [
        name.toUpperCase(),
        `\`${jsonPath}\``,
        priority === 0 ? 'always' : 'with `-o wide`',
      ]),
    ),
    '',
    '## Conditions',
    '',
    ...Object.entries(conditions).flatMap(conditionText),
    '## Internal status fields',
    '',
    'Any release [may change or remove](compatibility.md#what-may-change) these fields, so do not use them in scripts.',
    '',
    ...fieldTable(fields.get('internal') ?? [], false),
  ]
    .join('\n')
    .trimEnd()
    .concat('\n');
}

function conditionText([type, { meaning, reasons }]: [
  string,
  Conditions[string],
]): readonly string[] {
  const rows = Object.entries(reasons).map(([reason, text]) => [`\`${reason}\``, text]);
  return [`### ${type}`, '', meaning, '', ...table(['Reason', 'Meaning'], rows), ''];
}

function fieldTable(fields: readonly Field[], withDefaults: boolean): readonly string[] {
  const rows = fields.map(([path, field]) => [
    `\`${path}\``,
    ...(withDefaults ? [defaultOf(field)] : []),
    `${field.description ?? ''}${choices(field)}`.trim(),
  ]);
  return table(['Field', ...(withDefaults ? ['Default'] : []), 'Meaning'], rows);
}

function fieldsOf(properties: Readonly<Record<string, Schema>>, prefix: string): readonly Field[] {
  return Object.entries(properties).flatMap(([name, field]) => {
    const path = `${prefix}${name}`;
    // Kubernetes documents the fields that have no description of ours.
    if (field.description === undefined || field.description === NOT_ALLOWED) return [];
    const nested = fieldsOf(field.properties ?? {}, `${path}.`);
    if (nested.length > 0) return nested;
    const inside = field.items?.title === undefined ? field.items?.properties : undefined;
    if (inside !== undefined) return [[path, field], ...fieldsOf(inside, `${path}[].`)] as const;
    return [[path, field]] as const;
  });
}

function defaultOf({ default: value, properties }: Schema): string {
  if (value === undefined || properties !== undefined) return '';
  const text = typeof value === 'string' && value !== '' ? value : JSON.stringify(value);
  return `\`${text}\``;
}

function choices(field: Schema): string {
  if (field.enum === undefined) return '';
  return ` One of ${field.enum.map((one) => `\`${String(one)}\``).join(', ')}.`;
}

/** Renders a Markdown table as the formatter would. */
export function table(
  head: readonly string[],
  rows: readonly (readonly string[])[],
): readonly string[] {
  const cells = [head, ...rows].map((row) => row.map((cell) => cell.replaceAll('|', '\\|')));
  const widths = head.map((_, at) => Math.max(3, ...cells.map((row) => (row[at] ?? '').length)));
  const line = (row: readonly string[]): string =>
    `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(' | ')} |`;
  const [first = [], ...others] = cells;
  const rule = widths.map((width) => '-'.repeat(width));
  return [line(first), `| ${rule.join(' | ')} |`, ...others.map(line)];
}
