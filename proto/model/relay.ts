/**
 * Metadata key of an administrative call. Its value is the `host:port` of the member that must
 * execute the call; the member that receives it passes it on.
 */
export const RELAY_METADATA = 'atomic-relay-to';
