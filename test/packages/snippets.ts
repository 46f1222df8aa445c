import { readFileSync } from 'node:fs';

const CODE_BLOCK = /^ *```(?<language>js|ts)\n(?<code>[^]*?)^ *```$/gm;
const OUR_IMPORT = /(?:from |require\()'(?<name>atomicraft(?:-client)?)['/]/;
const EXPECTED_LINE = /\/\/ prints: (.*)$/gm;

/** A code block of a document that imports one of our packages. It must be a complete program. */
export type Snippet = {
  /** `document:line`. */
  readonly location: string;
  readonly packageName: string;
  readonly extension: 'js' | 'cjs' | 'ts';
  readonly code: string;
  /** The text of the `// prints:` comments. If there are any, they are the complete output. */
  readonly expectedLines: readonly string[];
};

/** Extracts the `js` and `ts` blocks of a Markdown file that import one of our packages. */
export function snippetsOf(document: string): readonly Snippet[] {
  // The README imports the client's sources, and names the package for the reader's own project.
  const text = readFileSync(document, 'utf8').replace(/'\S+'; \/\/ in your own project: /, '');
  return [...text.matchAll(CODE_BLOCK)].flatMap(({ groups, index }) => {
    const code = groups?.['code'] ?? '';
    const packageName = OUR_IMPORT.exec(code)?.groups?.['name'];
    // application.test.ts runs the test file for Jest.
    if (packageName === undefined || code.includes('npx jest')) return [];
    const jsExtension = code.includes('require(') ? 'cjs' : 'js';
    return {
      location: `${document}:${text.slice(0, index).split('\n').length}`,
      packageName,
      extension: groups?.['language'] === 'ts' ? 'ts' : jsExtension,
      code,
      expectedLines: [...code.matchAll(EXPECTED_LINE)].map(([, line = '']) => line),
    };
  });
}
