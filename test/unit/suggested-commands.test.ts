// Flux undoes the changes of kubectl's default field managers; see docs/guides/gitops.md.
import { expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';
import { ADMIN_MANAGER } from '../../operator/api/field-manager.ts';

const FILES = [
  '*.md',
  'docs/**/*.md',
  '{operator,scripts}/**/*.{ts,sh}',
  '{deploy,helm}/**/*.{md,txt,yaml}',
];

/** A change with its arguments. `kubectl scale` uses a subresource, whose managers Flux keeps. */
const CHANGE =
  /kubectl\}?(?: -n (?:\{\{.*?\}\}|\S+)| --\S+)* (?:annotate|edit|label|patch|replace|set|rollout restart) [^`&\n]+/g;
const LASTING = [
  `--field-manager=${ADMIN_MANAGER}`,
  '--field-manager=${ADMIN_MANAGER}',
  '--subresource=',
  // Only users of Argo CD run this one.
  'configmap argocd-cm',
];

function undoneCommands(text: string): readonly string[] {
  // Joins continued shell lines and concatenated strings.
  const commands = text.replaceAll(/\\\n\s*|['`] \+\s+['`]/g, '').match(CHANGE) ?? [];
  return commands.filter((command) => !LASTING.some((part) => command.includes(part)));
}

function findInFiles(find: (text: string) => readonly string[]): readonly string[] {
  return globSync(FILES).flatMap((file) =>
    find(readFileSync(file, 'utf8')).map((found) => `${file}: ${found}`),
  );
}

it.each([
  'kubectl annotate ac/counters a=b',
  '`${kubectl} -n ${namespace} patch ac/${name}`',
  "'run kubectl ' +\n  `edit ac/${name}`",
  'kubectl -n {{ .Release.Namespace }} \\\n  label ac/counters a=b',
])('recognizes that Flux undoes %j', (text) => {
  expect(undoneCommands(text)).toHaveLength(1);
});

it(`every suggested change has --field-manager=${ADMIN_MANAGER}, which changeCommand adds`, () => {
  expect(findInFiles(undoneCommands)).toEqual([]);
});

it('no field manager has a name that starts with kubectl', () => {
  expect(findInFiles((text) => text.match(/manager(?:: | = |=)['`]?kubectl.*/gi) ?? [])).toEqual(
    [],
  );
});
