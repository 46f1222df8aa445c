import { describe, expect, it } from '@jest/globals';
import { backupAlternative } from '../../../../../operator/recovery/plan/backup-alternative.ts';

const STATUS = {
  lineage: { id: 'a', sequence: 0 },
  watermark: { term: 2, commitIndex: 130, lineage: 'a', observedAt: '2026-01-01T04:00:00Z' },
  backup: {
    lastComplete: {
      name: 'nightly',
      location: { s3: { url: 's3://backups/id/one' } },
      index: 100,
      counters: 5,
      startedAt: '2026-01-01T03:00:00Z',
    },
  },
};

const planUpTo = (index: number) => ({ lastLog: { term: 2, index } });

describe('the backup alternative of a recovery', () => {
  it('names the backup, what it would lose, and what the plan keeps', () => {
    expect(backupAlternative(STATUS, planUpTo(130))).toBe(
      'the newest backup is nightly in s3://backups/id/one, with 5 counters up to index 100; ' +
        'restoring it loses writes acknowledged after 2026-01-01T03:00:00Z (at least 30 ' +
        'committed log entries); the plan keeps the log up to index 130',
    );
  });

  it('points out a backup that is newer than the surviving disks', () => {
    expect(backupAlternative(STATUS, planUpTo(99))).toContain('the backup is newer than the plan');
    expect(backupAlternative(STATUS, planUpTo(100))).not.toContain('newer');
  });

  it('is not compared with the plan after an earlier recovery', () => {
    const recovered = { ...STATUS, lineage: { id: 'a.b', sequence: 1 } };
    expect(backupAlternative(recovered, planUpTo(99))).not.toContain('plan');
  });

  it('is not compared with the plan after a history conflict', () => {
    const historyConflict = { id: 'x', lineage: 'a', detectedAt: '', disks: [] };
    expect(backupAlternative({ ...STATUS, historyConflict }, planUpTo(130))).not.toContain('plan');
  });

  it('still warns of a loss when the watermark is not ahead of the backup', () => {
    const status = { ...STATUS, watermark: { ...STATUS.watermark, commitIndex: 90 } };
    expect(backupAlternative(status, undefined)).toMatch(/loses writes acknowledged after \S+Z$/);
  });

  it('is absent without a complete backup', () => {
    expect(backupAlternative({ ...STATUS, backup: {} }, planUpTo(130))).toBeUndefined();
  });
});
