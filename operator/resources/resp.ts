import type { AtomicClusterSpec } from '../api/atomic-cluster.ts';
import { PORTS } from '../api/names.ts';
import { SECRET_FILE_MODE } from './pod-security.ts';

type RespSpec = AtomicClusterSpec['resp'];

/** A key of a Secret in the cluster's namespace. */
export type SecretKey = NonNullable<RespSpec['passwordSecret']>;

const PASSWORD_VOLUME = 'resp-password';
const PASSWORD_FOLDER = '/etc/atomicraft/resp';
const PASSWORD_FILE = 'password';

/** Additions to the server container and the pod's volumes. */
type RespSettings = {
  readonly flags: readonly string[];
  readonly ports: readonly object[];
  readonly mounts: readonly object[];
  readonly volumes: readonly object[];
};

/** Returns the Secret that the pods mount. A disabled port needs none, whatever the spec names. */
export function passwordSecretOf({ enabled, passwordSecret }: RespSpec): SecretKey | undefined {
  return enabled ? passwordSecret : undefined;
}

/** Returns what the Redis protocol port adds to a pod. A disabled port adds nothing. */
export function respSettings(resp: RespSpec): RespSettings {
  if (!resp.enabled) return { flags: [], ports: [], mounts: [], volumes: [] };
  const portFlag = `--resp_port=${PORTS.resp}`;
  const ports = [{ name: 'resp', containerPort: PORTS.resp }];
  if (resp.passwordSecret === undefined) {
    return { flags: [portFlag], ports, mounts: [], volumes: [] };
  }
  const { name: secretName, key } = resp.passwordSecret;
  const items = [{ key, path: PASSWORD_FILE }];
  return {
    flags: [portFlag, `--resp_password_file=${PASSWORD_FOLDER}/${PASSWORD_FILE}`],
    ports,
    // The kubelet would not update a file that is mounted with subPath.
    mounts: [{ name: PASSWORD_VOLUME, mountPath: PASSWORD_FOLDER, readOnly: true }],
    volumes: [
      { name: PASSWORD_VOLUME, secret: { secretName, items, defaultMode: SECRET_FILE_MODE } },
    ],
  };
}
