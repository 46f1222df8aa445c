import { describe, expect, it } from '@jest/globals';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import { observedFacts } from '../../../../../operator/observation/evidence.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import type { CertificateView } from '../../../../../operator/observation/pods/pod-tls.ts';
import { observed, spec } from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

function expired(reason: CertificateView['reason'], more: Partial<Observed>): Observed {
  return observed(3, {
    spec: spec({ tls: { secretName: 'members' } }),
    certificate: { reason, message: 'expired', outage: 'expired' },
    ...more,
  });
}

describe('members whose certificate has expired', () => {
  it('are unavailable and not restarted, although open connections still work', () => {
    const seen = expired('CertificateExpired', { templateHash: 'hash-2' });
    const next = planned(seen);
    expect(next.action).toBeUndefined();
    expect(next.stalled?.reason).toBe('CertificateExpired');
    expect(statusOf(seen, next).conditions).toContainEqual(
      expect.objectContaining({ type: 'Available', status: 'False' }),
    );
  });

  it.each(['CertificateExpired', 'Renewing'] as const)('do not count as lost: %s', (reason) => {
    expect(observedFacts(expired(reason, { group: undefined }))).not.toContain('noLeader');
  });
});
