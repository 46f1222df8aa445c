// Parts of built-in objects, with neutral values in the required fields that a test leaves out.
import type {
  ContainerStatus,
  StatefulSetObject,
} from '../../../operator/observation/kubernetes-objects.ts';

type StatefulSetSpec = NonNullable<StatefulSetObject['spec']>;

export function containerStatus(name: string, fields: Partial<ContainerStatus>): ContainerStatus {
  return { name, image: '', imageID: '', ready: false, restartCount: 0, ...fields };
}

export function statefulSetSpec(fields: Partial<StatefulSetSpec>): StatefulSetSpec {
  return { selector: {}, template: {}, ...fields };
}
