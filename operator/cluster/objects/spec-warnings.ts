import type { Observation } from '../../observation/observe.ts';
import { recordEvent, type Reconciliation } from '../../observation/reconciliation.ts';
import { unlimitedMemoryWarning } from '../../observation/template/default-memory.ts';
import { withCanonicalRanges } from '../../resources/address-ranges.ts';
import { inheritsPolicy } from './maintain.ts';

const OPEN_POLICY =
  "the cluster's NetworkPolicy admits every source, whatever other policies deny: set " +
  'spec.networkPolicy.allowedSources to restrict it, or enabled: false to delete it';
const NO_ANONYMOUS_CALLERS =
  'spec.allowAnonymous admits nobody, because the cluster requires TLS, over which a caller needs ' +
  'a password or a client certificate: give the callers a password, or set spec.tls.mode to Prefer';

/** Warns about valid but risky settings of one cluster, in one event for each new warning. */
export class SpecWarnings {
  readonly #last = new Map<string, string | undefined>();

  report(observed: Observation, run: Reconciliation): void {
    const { enabled, allowedSources } = observed.spec.networkPolicy;
    const isOpen = allowedSources === undefined && (enabled ?? inheritsPolicy(observed, run));
    const { allowAnonymous, tls } = observed.spec;
    // The operator issues no client certificates.
    const needsPassword =
      tls?.mode === 'Require' && (tls.secretName ?? tls.clientNames) === undefined;
    const warnings = {
      AnonymousWithTLS: allowAnonymous && needsPassword ? NO_ANONYMOUS_CALLERS : undefined,
      CIDRNormalized: withCanonicalRanges(observed.spec).warning,
      NoMemoryLimit: unlimitedMemoryWarning(observed, run.objects.pods),
      OpenNetworkPolicy: isOpen ? OPEN_POLICY : undefined,
    };
    for (const [reason, note] of Object.entries(warnings)) {
      if (note !== undefined && note !== this.#last.get(reason)) {
        recordEvent(run, { type: 'Warning', reason, action: 'Validate', note });
      }
      this.#last.set(reason, note);
    }
  }
}
