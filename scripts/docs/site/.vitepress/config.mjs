// scripts/docs.ts fills `pages` and then runs VitePress with this file.
import { readFileSync } from 'node:fs';
import { anchorOf } from '../../../../scripts/docs/links.ts';
import { sidebar } from '../../../../scripts/docs/navigation.ts';

const { version, description } = JSON.parse(readFileSync('package.json', 'utf8'));

/** Keeps Vue from evaluating the `{{ ... }}` of Helm and kubectl templates. */
function escapeBraces({ renderer: { rules } }) {
  for (const name of ['text', 'code_inline']) {
    const render = rules[name];
    rules[name] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;');
  }
}

/** Gives each table cell the heading of its column, which style.css shows on a phone. */
function labelCells({ core }) {
  core.ruler.push('label_cells', ({ tokens }) => {
    const headings = [];
    let column = 0;
    for (const [at, token] of tokens.entries()) {
      if (token.type === 'tr_open') column = 0;
      if (token.type === 'td_open') token.attrSet('data-label', headings[column++]);
      if (token.type === 'th_open') {
        headings[column++] = tokens[at + 1].children.map(({ content }) => content).join('');
      }
    }
  });
}

export default {
  title: 'Atomicraft',
  description,
  srcDir: 'pages',
  ignoreDeadLinks: 'localhostLinks',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: {
    anchor: { slugify: anchorOf },
    // GitHub has no `{attribute}` syntax.
    attrs: false,
    languageAlias: { haproxy: 'nginx' },
    languageLabel: { haproxy: 'haproxy' },
    config: (markdown) => markdown.use(escapeBraces).use(labelCells),
  },
  // The search index is one large file, which loads only when a reader searches.
  vite: { build: { chunkSizeWarningLimit: 4000, assetsInlineLimit: 0 } },
  themeConfig: {
    nav: [
      { text: 'Contents', link: '/docs/' },
      { text: `Version ${version}`, link: '/CHANGELOG' },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          searchOptions: {
            // Runs in the browser. Ranks the pages for tasks above types, internals and history.
            boostDocument: (url) => {
              if (/\/(start|concepts|guides|runbooks)\//.test(url)) return 2;
              return /\/(api|design)\/|CHANGELOG/.test(url) ? 0.3 : 1;
            },
          },
        },
      },
    },
  },
};
