import { NEWEST_FORMAT } from '../../../../common/counters/format.ts';
import { notProposed, type Failure } from '../../../../common/counters/failure.ts';
import { formatOfRows } from '../../../../common/counters/row-reader.ts';
import type { Rows } from '../../../../common/counters/rows.ts';
import type { PeerId, Term } from '../../../raft/index.ts';
import { asFormat8 } from '../../state/format-8-rows.ts';
import type { ServiceNode } from '../service-node.ts';
import { KEEP_FORMAT_VARIABLE } from '../../../../common/model/oldest-release.ts';
import { shortPeerIds } from '../../../../common/model/peer-id.ts';

/** The format versions of a build. */
export type Formats = {
  readonly newest: number;
  /** Returns the version that every member needs in order to apply valid rows. */
  readonly ofRows: (rows: Rows) => number;
};

const BUILD_FORMATS: Formats = { newest: NEWEST_FORMAT, ofRows: formatOfRows };

/** Keeps a new kind of operation out of the log until the group's format version supports it. */
export class FormatCheck {
  readonly #node: Pick<ServiceNode, 'formatStatus'>;
  readonly #formats: Formats;
  /** A term in which the group has the newest version. A leader never lowers the version. */
  #upgradedTerm: Term | undefined;

  constructor(node: Pick<ServiceNode, 'formatStatus'>, formats = BUILD_FORMATS) {
    this.#node = node;
    this.#formats = formats;
  }

  /** Returns a failure if a member may be unable to apply the rows. This node leads in `term`. */
  check(rows: Rows, term: Term | undefined): Failure | undefined {
    if (term === this.#upgradedTerm) return undefined;
    const needed = this.#formats.ofRows(asFormat8(rows));
    const { version, older, keeping, unknown } = this.#node.formatStatus(needed);
    if (version >= this.#formats.newest) this.#upgradedTerm = term;
    if (version >= needed) return undefined;
    return notProposed({
      code: 'precondition',
      reason: 'UPGRADE_PENDING',
      message:
        `the operation needs format version ${needed}, and the group keeps version ${version} ` +
        causeOfDelay(keeping, [...older, ...unknown]),
    });
  }
}

function causeOfDelay(keeping: readonly PeerId[], awaited: readonly PeerId[]): string {
  if (keeping.length > 0) {
    const members = shortPeerIds(keeping.join(', '));
    return `because an administrator has delayed it: remove spec.keepFormat, or --keep-format and ${KEEP_FORMAT_VARIABLE} from ${members}`;
  }
  const members = shortPeerIds(awaited.join(', '));
  const remedy = members === '' ? 'try again shortly' : `upgrade, start or remove ${members}`;
  return `until every member supports a later one: ${remedy}`;
}
