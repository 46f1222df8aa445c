import type { PodSource } from '../../resources/stateful-set.ts';
import type { ClusterObjects } from '../kubernetes-objects.ts';
import type { Observed } from '../observed.ts';
import { desiredTemplate } from './desired-template.ts';
import { limitObstacle, type ReadUsage } from './memory-limit.ts';

type CheckedTemplate = ReturnType<typeof desiredTemplate> & Pick<Observed, 'templateWait'>;

/** Like `desiredTemplate`, but keeps the present template unless a new memory limit holds the keys. */
export async function checkedTemplate(
  source: PodSource,
  objects: ClusterObjects,
  known: {
    readonly rejection: string | undefined;
    readonly recordedImage: string | undefined;
    readonly skipsRelease: boolean;
    readonly readUsage: ReadUsage;
  },
): Promise<CheckedTemplate> {
  const desired = desiredTemplate(source, objects, known.rejection, known.recordedImage);
  if (desired.specRejection !== undefined) return desired;
  const goal = {
    spec: source.spec,
    desired: desired.template.spec,
    skipsRelease: known.skipsRelease,
  };
  const obstacle = await limitObstacle(objects, goal, known.readUsage);
  if (obstacle === undefined) return desired;
  const rejected = desiredTemplate(source, objects, obstacle.message);
  // Only a rejection keeps a missing StatefulSet from being created with that limit.
  if (obstacle.type === 'rejected' || objects.statefulSet === undefined) return rejected;
  const { template, templateHash } = rejected;
  return { template, templateHash, templateWait: obstacle.message };
}
