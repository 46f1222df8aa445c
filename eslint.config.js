import js from '@eslint/js';
import { defineConfig, globalIgnores } from 'eslint/config';
import tseslint from 'typescript-eslint';

const TYPESCRIPT = ['**/*.ts'];
const PLAIN_JAVASCRIPT = ['**/*.{js,mjs,cjs}'];

/** Sources of time and randomness that would make a simulation irreproducible. */
const AMBIENT_TIME = [
  { object: 'Math', property: 'random', message: 'Use a seeded Prng.' },
  { object: 'performance', property: 'now', message: 'Use the injected Clock.' },
  { object: 'process', property: 'hrtime', message: 'Use the injected Clock.' },
];
const AMBIENT = [
  'Date',
  'performance',
  'process',
  'Buffer',
  'fetch',
  'crypto',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
];
const forbid = (names, message) => names.map((name) => ({ name, message }));

const NO_DEFAULT_EXPORT = {
  selector: 'ExportDefaultDeclaration',
  message: 'Use a named export.',
};
const NO_DEFAULT_REEXPORT = {
  selector: 'ExportSpecifier[exported.name="default"]',
  message: 'Use a named export.',
};
const DIAL_MESSAGE = 'Dial through MemberChannels or ConnectionPool, which have the right options.';
/** Matches `new Channel`, `new Client` and the generated clients, also through a namespace. */
const NO_DIALING = ['callee.name', 'callee.property.name'].map((name) => ({
  selector: `NewExpression[${name}=/^(Channel|Client|.*ServiceClient)$/]`,
  message: DIAL_MESSAGE,
}));

export default defineConfig(
  globalIgnores([
    'node_modules/',
    '**/dist/',
    'runtime/',
    'coverage/',
    '.cache/',
    'proto/gen/',
    'proto/.gen-*/',
  ]),
  { linterOptions: { reportUnusedDisableDirectives: 'error' } },
  js.configs.recommended,
  {
    files: TYPESCRIPT,
    extends: [tseslint.configs.strictTypeChecked],
    languageOptions: {
      parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname },
    },
    rules: {
      '@typescript-eslint/consistent-type-imports': [
        'error',
        { fixStyle: 'separate-type-imports' },
      ],
      '@typescript-eslint/consistent-type-exports': 'error',
      '@typescript-eslint/consistent-type-definitions': 'off',
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_' }],
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/no-confusing-void-expression': [
        'error',
        { ignoreVoidReturningFunctions: true },
      ],
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
      'no-undef': 'off',
      'no-restricted-syntax': ['error', NO_DEFAULT_EXPORT, NO_DEFAULT_REEXPORT],
    },
  },
  {
    files: [...TYPESCRIPT, ...PLAIN_JAVASCRIPT],
    rules: {
      complexity: ['error', 12],
      eqeqeq: 'error',
      'max-depth': ['error', 3],
      'max-params': ['error', 4],
      'no-console': 'off',
      'no-empty': ['error', { allowEmptyCatch: false }],
      'prefer-const': 'error',
    },
  },
  {
    files: ['{client,operator,proto,server}/**/*.ts'],
    ignores: [
      'client/connection/connection-pool.ts',
      'proto/grpc/channel-pool.ts',
      'server/raft/transport/member-channels.ts',
      'server/raft/transport/peer/outgoing-stream.ts',
    ],
    rules: {
      'no-restricted-syntax': ['error', NO_DEFAULT_EXPORT, NO_DEFAULT_REEXPORT, ...NO_DIALING],
    },
  },
  {
    files: ['server/raft/**/*.ts'],
    rules: {
      'no-restricted-globals': [
        'error',
        ...forbid(['Date'], 'Raft must not depend on the wall clock.'),
      ],
    },
  },
  {
    files: ['server/raft/**/*.ts', 'server/ports/{grpc/listener,resources,tls}/**/*.ts'],
    ignores: ['server/raft/clock/clock.ts'],
    rules: {
      'no-restricted-globals': [
        'error',
        ...forbid(['Date', 'setTimeout', 'setInterval'], 'Use the injected Clock.'),
      ],
      'no-restricted-properties': ['error', ...AMBIENT_TIME],
    },
  },
  {
    files: ['server/raft/core/**/*.ts', 'proto/model/**/*.ts'],
    rules: {
      'no-restricted-globals': [
        'error',
        ...forbid(AMBIENT, 'The core is deterministic: pass this in as an event.'),
      ],
    },
  },
  {
    files: PLAIN_JAVASCRIPT,
    languageOptions: { globals: { console: 'readonly', process: 'readonly', module: 'writable' } },
  },
);
