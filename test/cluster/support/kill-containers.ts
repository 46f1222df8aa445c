import { readdirSync, readFileSync } from 'node:fs';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { kubectl } from './kubectl.ts';

/**
 * Sends SIGKILL to the running containers of the selected pods, once there is one. Even a forced
 * deletion would send SIGTERM first, and let the process clean up.
 */
export async function killContainers(namespace: string, selector: string): Promise<void> {
  const format = '-o=jsonpath={.items[*].status.containerStatuses[*].containerID}';
  await eventually(`a container with the label ${selector} is killed`, async () => {
    const output = await kubectl('-n', namespace, 'get', 'pods', '-l', selector, format);
    const pids = (output.match(/[0-9a-f]{64}/g) ?? []).flatMap(processesOfContainer);
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    return pids.length > 0;
  });
}

function processesOfContainer(id: string): readonly number[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      return readFileSync(`/proc/${name}/cgroup`, 'utf8').includes(id) ? [Number(name)] : [];
    } catch {
      // The process has exited.
      return [];
    }
  });
}
