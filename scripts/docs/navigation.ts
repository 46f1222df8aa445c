// Derives the site's sidebar from the documentation's index.
import { globSync, readFileSync } from 'node:fs';
import { linksOf } from './links.ts';
import { pageOf, titleOf } from './pages.ts';

const INDEX = 'docs/README.md';

type Entry = { readonly text: string; readonly link: string };
type Group = { readonly text: string; readonly collapsed: boolean; readonly items: Item[] };
type Item = Entry | Group;

/** Returns a group for each heading of the index, with the first link of each list item. */
export function sidebar(): Group[] {
  const [, ...sections] = readFileSync(INDEX, 'utf8').split(/^## /m);
  return sections.map((section) => {
    const [own = '', ...subsections] = section.split(/^### /m);
    const group = groupOf(own);
    return { ...group, collapsed: false, items: [...group.items, ...subsections.map(groupOf)] };
  });
}

function groupOf(section: string): Group {
  const [text = ''] = section.split('\n');
  const items = [...section.matchAll(/^- .*?\[(.+?)\].*/gm)].map(([line, label = '']) => {
    const [path = ''] = linksOf(INDEX, line);
    return itemOf(label, path);
  });
  return { text, collapsed: true, items };
}

/** A folder of pages becomes a group. */
function itemOf(label: string, path: string): Item {
  const text = label.replaceAll('`', '');
  const pages = globSync(`${path}/*.md`, { exclude: ['**/README.md'] }).sort();
  if (pages.length === 0) return { text, link: `/${pageOf(path)}` };
  return { text, collapsed: true, items: pages.map((page) => itemOf(titleOf(page), page)) };
}
