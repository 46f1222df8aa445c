// The import rules between the layers. ARCHITECTURE.md summarizes them.

const CORE = '^server/raft/core/';
const CLOCK = '^server/raft/clock/';
const ENCODING = '^server/raft/encoding/';
const BACKUP = '^common/backup/';
const COUNTERS = '^common/counters/';
const GENERATED = '^proto/gen/';
const GRPC_CALLS = '^common/grpc/';
const MODEL = '^common/model/';
const PROCESS = '^common/process/';
/** The shared code that uses no disk, network, clock or package. */
const PURE = '^common/(files|logging|model|scheduling|text)/';
const SECURITY = '^common/security/';
const SESSION = '^common/session/';
const RAFT = '^server/raft/';
const RAFT_API = '^server/raft/index\\.ts$';

/** The interfaces through which the parts of the Raft library use one another. */
const NODE_INTERFACES = '^server/raft/node/(node-api|node-options|node-status|state-machine)\\.ts$';
const STORAGE_INTERFACES =
  '^server/raft/storage/[a-z/]*(disk-content|file-system|identity-storage|log-storage|meta-storage|node-storage|file-name|snapshot-storage|storage-error|storage-scrub)\\.ts$';
const TRANSPORT_INTERFACES = '^server/raft/transport/transport\\.ts$';

const NODE_BUILTIN = ['core'];
const MAIN = '(^|/)main\\.ts$';
/** The files that assemble a program from the layers. */
const COMPOSITION = [
  '^(server|client|operator)/[^/]+\\.ts$',
  '^server/(backup|cli|config|data-dir|library|observability|startup)/',
];

/** The part of the client that the operator and the plugin use. */
const CLIENT = '^client/admin/index\\.ts$';
/** What the ports share: users, finished calls, budgets of memory and descriptors, and TLS. */
const PORT_PARTS = '^server/ports/(access|calls|resources|tls)/';
const GRPC_PACKAGES = ['@grpc/grpc-js', '@bufbuild/protobuf'];

/** Allows `from` to import only its own folder, `allowed`, `packages` and Node's modules. */
function layer({ name, comment, from, allowed, packages = [] }) {
  const modules = packages.map((name) => `node_modules/${name}/`);
  return {
    name,
    comment,
    severity: 'error',
    from: { path: from },
    to: { pathNot: [from, ...allowed, ...modules], dependencyTypesNot: NODE_BUILTIN },
  };
}

/** Allows only `users` to import a package. */
function onlyIn(pattern, users) {
  return {
    name: `package-${pattern.replaceAll(/[^a-z-]/g, '')}`,
    comment: `Only ${users.join(', ')} may import ${pattern}.`,
    severity: 'error',
    from: { pathNot: [MAIN, '^test/', '^scripts/', '^proto/gen/', ...users] },
    to: { path: `node_modules/${pattern}/` },
  };
}

/** Allows the package in `folder` to reach only the dependencies in its manifest. */
function library(folder) {
  const { name, dependencies } = require(`./${folder}/package.json`);
  const declared = Object.keys(dependencies).map((dependency) => `node_modules/${dependency}/`);
  return forbid(
    `dependencies-of-${name}`,
    `${name} is installed with only the dependencies in ${folder}/package.json.`,
    { path: `^${folder}/(admin/)?index\\.ts$` },
    { path: 'node_modules/', pathNot: declared, reachable: true },
  );
}

function forbid(name, comment, from, to) {
  return { name, comment, severity: 'error', from, to };
}

/** @type {import('dependency-cruiser').IConfiguration} */
module.exports = {
  forbidden: [
    forbid('no-cycles', 'Merge the files, or extract what both need.', {}, { circular: true }),
    forbid(
      'main-is-not-imported',
      'main.ts is an entry point.',
      { pathNot: '^(scripts/atomic|test/support/processes/next-format-server)\\.ts$' },
      { path: MAIN },
    ),
    forbid(
      'only-tests-import-tests',
      'Move code that the product needs out of test/.',
      { pathNot: '^test/' },
      { path: '^test/' },
    ),
    forbid(
      'scripts-are-not-imported',
      'scripts/ is development tooling.',
      { pathNot: ['^scripts/', '^test/', '\\.config\\.m?js$'] },
      { path: '^scripts/' },
    ),
    forbid(
      'resolvable',
      'Every import resolves to a file or to a package in package.json.',
      {},
      { couldNotResolve: true },
    ),
    forbid(
      'no-development-packages-in-the-product',
      'Development dependencies are not installed with the package.',
      { path: '^(client|common|operator|proto|server)/' },
      { dependencyTypes: ['npm-dev'], dependencyTypesNot: ['type-only'] },
    ),
    forbid(
      'common-is-shared',
      'Shared code depends on none of the programs that share it.',
      { path: '^(common|proto)/' },
      { path: '^(client|operator|server)/' },
    ),
    forbid(
      'pure-folders',
      "These folders use only Node's CRC32C, so that the Raft library and the client can share them.",
      { path: PURE },
      { pathNot: [PURE, '^zlib$'] },
    ),
    forbid(
      'core-is-pure',
      'The Raft core uses no disk, network, clock or package.',
      { path: CORE },
      { pathNot: [CORE, MODEL] },
    ),
    layer({
      name: 'counters',
      comment:
        'The encoding of operations is shared by clients and servers and depends on neither.',
      from: COUNTERS,
      allowed: [PURE],
    }),
    layer({
      name: 'sender',
      comment: 'The sender is shared by clients and members. Only its stream depends on gRPC.',
      from: '^common/session/(?!stream)',
      allowed: [COUNTERS, PURE],
    }),
    layer({
      name: 'backup',
      comment: 'The format of a backup is shared by the command line and the server.',
      from: BACKUP,
      allowed: [PURE, '^common/counters/(operation|sequences)\\.ts$'],
      packages: ['zod'],
    }),
    layer({
      name: 'security',
      comment: 'TLS and secret handling is shared by clients and servers and depends on neither.',
      from: SECURITY,
      allowed: [PURE],
      packages: ['@grpc/grpc-js', 'zod'],
    }),
    layer({
      name: 'grpc-calls',
      comment:
        'Clients and servers share these parts of calling a server, which depend on neither.',
      from: GRPC_CALLS,
      allowed: [COUNTERS, GENERATED, PURE],
      packages: ['@grpc/grpc-js'],
    }),
    layer({
      name: 'encoding',
      comment: 'Encoding converts between values and bytes.',
      from: ENCODING,
      allowed: [CORE, PURE, GENERATED],
      packages: ['@bufbuild/protobuf'],
    }),
    layer({
      name: 'storage',
      comment: 'Storage does not depend on the transport or on the node.',
      from: '^server/raft/storage/',
      allowed: [CORE, ENCODING, PURE, '^proto/gen/braft/'],
      packages: ['zod'],
    }),
    layer({
      name: 'transport',
      comment:
        'The transport uses storage only through its interfaces, and does not depend on the node.',
      from: '^server/raft/transport/',
      allowed: [
        CLOCK,
        CORE,
        ENCODING,
        PURE,
        SECURITY,
        GENERATED,
        STORAGE_INTERFACES,
        '^common/grpc/(channel-pool|status-text|unary-call)\\.ts$',
      ],
      packages: GRPC_PACKAGES,
    }),
    layer({
      name: 'admin',
      comment: 'The administration service uses the node only through its interface.',
      from: '^server/raft/admin/',
      allowed: [
        CORE,
        PURE,
        SECURITY,
        GENERATED,
        NODE_INTERFACES,
        // Pure functions of a node's status and lineage.
        '^server/raft/node/(fault-tolerance|lineage)\\.ts$',
        STORAGE_INTERFACES,
        '^server/raft/transport/',
      ],
      packages: GRPC_PACKAGES,
    }),
    layer({
      name: 'node',
      comment: 'A node receives its storage and transport and sees only their interfaces.',
      from: '^server/raft/node/',
      allowed: [CLOCK, CORE, ENCODING, PURE, STORAGE_INTERFACES, TRANSPORT_INTERFACES],
    }),
    layer({
      name: 'grpc-listener',
      comment: 'The listener serves any gRPC service and does not depend on the counters.',
      from: '^server/ports/grpc/listener/',
      allowed: [
        CORE,
        PURE,
        SECURITY,
        GENERATED,
        CLOCK,
        PORT_PARTS,
        GRPC_CALLS,
        '^server/raft/transport/',
      ],
      packages: GRPC_PACKAGES,
    }),
    forbid(
      'library-has-no-counters',
      'The listener and atomicraft-raft use nothing of the counters, not even indirectly.',
      { path: ['^server/library/index\\.ts$', '^server/ports/grpc/listener/'] },
      {
        path: [COUNTERS, SESSION, '^server/atomic/', '^proto/gen/(atomic|example)/'],
        reachable: true,
      },
    ),
    forbid(
      'raft-is-a-library',
      'The Raft library does not depend on the programs built on it.',
      { path: RAFT },
      { path: ['^server/(?!raft/)', '^client/', '^operator/'] },
    ),
    layer({
      name: 'atomic',
      comment: 'The counters use the Raft library only through its public entry point.',
      from: '^server/atomic/',
      allowed: [
        RAFT_API,
        '^common/backup/(raise|sequence-rules)\\.ts$',
        COUNTERS,
        GENERATED,
        PURE,
        '^common/session/(?!stream)',
      ],
      packages: ['zod'],
    }),
    layer({
      name: 'resp',
      comment: 'The Redis protocol is an adapter over the counter service.',
      from: '^server/ports/resp/',
      allowed: [
        RAFT_API,
        COUNTERS,
        PURE,
        SECURITY,
        SESSION,
        '^server/atomic/(?!state/|snapshot/)',
        PORT_PARTS,
      ],
    }),
    forbid(
      'observability-is-a-part',
      'The files that assemble the server import observability/, and pass it what it needs.',
      { path: '^server/observability/' },
      { path: '^server/(startup/)?[^/]+\\.ts$' },
    ),
    forbid(
      'server-uses-the-public-raft-api',
      'Export what the server needs from server/raft/index.ts.',
      {
        path: '^server/(?!raft/|ports/(access|grpc/listener|resources|tls)/)',
        pathNot: [MAIN, ...COMPOSITION, '^server/ports/grpc/admin-relay\\.ts$'],
      },
      { path: RAFT, pathNot: [RAFT_API, '^server/raft/transport/member-channels\\.ts$'] },
    ),
    layer({
      name: 'client',
      comment: 'The client shares only common/ and proto/ with the server.',
      from: '^client/',
      allowed: [COUNTERS, GENERATED, GRPC_CALLS, PURE, SECURITY, SESSION, 'node_modules/'],
    }),
    forbid(
      'libraries-have-no-winston',
      'A library logs through the Logger that its application passes.',
      { path: [RAFT, '^(client|server/library)/'] },
      { path: 'node_modules/winston/', reachable: true },
    ),
    library('client'),
    library('server/library'),
    layer({
      name: 'controller-runtime',
      comment: 'The controller runtime does not depend on the resources of this operator.',
      from: '^operator/controller/',
      allowed: [
        '^common/logging/(logger|log-limiter)\\.ts$',
        '^common/process/metrics-registry\\.ts$',
        '^common/scheduling/(backoff|pause)\\.ts$',
      ],
      packages: ['@kubernetes/client-node', '@prometheus-io/client', 'undici'],
    }),
    layer({
      name: 'operator',
      comment: 'The operator is a client of the servers.',
      from: '^operator/',
      allowed: [
        BACKUP,
        GENERATED,
        '^common/counters/sequences\\.ts$',
        PURE,
        '^common/security/(certificate-expiry|certificate-faults|name-rule|tls-identity|users-file)\\.ts$',
        PROCESS,
        CLIENT,
        'node_modules/',
      ],
    }),
    forbid(
      'cluster-and-recovery-are-independent',
      'operator/reconciler combines the two; shared types belong in operator/observation.',
      { path: '^operator/(cluster|recovery|observation)/' },
      { path: '^operator/(cluster|recovery|reconciler)/', pathNot: '^operator/$1/' },
    ),
    layer({
      name: 'plugin',
      comment: 'The plugin shows what the operator and the members report. It has no planner.',
      from: '^operator/plugin/',
      allowed: [
        GENERATED,
        CLIENT,
        PURE,
        PROCESS,
        '^operator/(api|resources|observation)/',
        '^operator/recovery/(plan/lossless-alternatives|recovery-object|phases/step-of)\\.ts$',
        '^operator/controller/(api-client|api-error|clock|event-recorder|lease|merge-patch|kubernetes-(object|time))\\.ts$',
      ],
      packages: [
        '@kubernetes/client-node',
        'commander',
        'pretty-ms',
        'tar-stream',
        'wrap-ansi',
        'zod',
      ],
    }),
    forbid(
      'plugin-is-not-imported',
      "The plugin runs on an administrator's machine, not in the cluster.",
      { pathNot: ['^operator/plugin/', '^scripts/docs/', '^test/'] },
      { path: '^operator/plugin/' },
    ),
    onlyIn('@grpc/grpc-js', [
      GRPC_CALLS,
      SECURITY,
      '^server/ports/grpc/',
      '^server/raft/(transport|admin)/',
      '^client/',
      ...COMPOSITION,
    ]),
    onlyIn('@aws-sdk', ['^server/backup/s3-']),
    onlyIn('ioredis', ['^server/cli/copy/connection']),
    onlyIn('winston', ['^common/process/process-logger']),
    onlyIn('@prometheus-io/client', [PROCESS, '^server/ports/http/', '^operator/', ...COMPOSITION]),
    onlyIn('@kubernetes/client-node', ['^operator/']),
  ],
  options: {
    doNotFollow: { path: ['node_modules', '^proto/gen/'] },
    exclude: {
      path: [
        '^(client/|server/library/)?dist/',
        '^runtime/',
        '^coverage/',
        '^\\.cache/',
        '^scripts/docs/site/',
      ],
    },
    moduleSystems: ['es6'],
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default', 'types'],
      extensions: ['.ts', '.js', '.mjs', '.cjs', '.d.ts'],
      mainFields: ['module', 'main', 'types', 'typings'],
    },
  },
};
