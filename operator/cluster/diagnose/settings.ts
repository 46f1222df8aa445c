// Checks the backups and the ServiceMonitor, neither of which the group needs in order to serve.
import type { Observed } from '../../observation/observed.ts';
import { explained, finding, type Finding } from './finding.ts';

export function backups({ backup }: Observed): readonly Finding[] {
  return backup?.problem === undefined
    ? []
    : [explained(backup.problem.kind, backup.problem.message)];
}

export function serviceMonitor({ spec, monitored }: Observed): readonly Finding[] {
  if (spec.monitoring.serviceMonitor === 'Disabled' || spec.paused) return [];
  if (monitored === undefined) {
    return [finding('ServiceMonitorPending', 'the ServiceMonitor has not been written yet')];
  }
  const { reason, message } = monitored;
  if (reason === 'Created') return [];
  return [(reason === 'Rejected' ? finding : explained)(`ServiceMonitor${reason}`, message)];
}
