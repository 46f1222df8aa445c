import type { Observed } from '../../observation/observed.ts';
import { certificate } from './certificate.ts';
import { unknownTlsMode } from './first-start.ts';
import type { Check, Finding } from './finding.ts';
import { historyConflict, lineage, operatorConflict, readOnly } from './group.ts';
import { detectedProblems, invalidReports, loweredLimits, terminations } from './members.ts';
import { lostQuorum, recovery, silence } from './outage.ts';
import { rejectedPod, unhealthyMembers } from './pods.ts';
import { sequenceRules } from './sequences.ts';
import { backups, serviceMonitor } from './settings.ts';
import { spread } from './spread.ts';
import { deletedClaims, fullDisks, volumes } from './storage.ts';
import { failedTemplate, invalidSpec, keptFormat, releases, templateEdit } from './template.ts';
import { authSecret, users } from './users.ts';

const CHECKS: readonly Check[] = [
  historyConflict,
  lineage,
  operatorConflict,
  readOnly,
  lostQuorum,
  recovery,
  silence,
  unknownTlsMode,
  deletedClaims,
  fullDisks,
  volumes,
  invalidSpec,
  failedTemplate,
  templateEdit,
  releases,
  keptFormat,
  rejectedPod,
  unhealthyMembers,
  invalidReports,
  detectedProblems,
  terminations,
  loweredLimits,
  certificate,
  authSecret,
  spread,
  sequenceRules,
  backups,
];

/** Returns what is wrong with an observed cluster, whatever the operator will do about it. */
export function diagnose(observed: Observed): readonly Finding[] {
  return CHECKS.flatMap((check) => check(observed));
}

/** Returns the problems of the settings that a reconciliation applies after it has planned. */
export function diagnoseApplied(observed: Observed): readonly Finding[] {
  return [...users(observed), ...serviceMonitor(observed)];
}
