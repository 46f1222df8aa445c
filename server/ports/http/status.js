// The status page: polls its own server once a second and renders the response.

const WINDOW_SECONDS = 300;
const POLL_MS = 1000;
const EVENTS_MAX = 12;
const SILENT_MS = 3000;
const TIMEOUT_MS = 5000;
const RECENT_SECONDS = 5;
const OUTCOMES = ['reads', 'writes', 'denials', 'errors'];
const NO_CALLS = { reads: 0, writes: 0, denials: 0, errors: 0, errorKinds: [], lockWaiters: 0 };
const NO_DATA = { keys: 0, reservations: 0, usedBytes: 0 };
const element = (id) => document.getElementById(id);
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 4 });

// Maps Unix time in seconds to the rates of each member, and whether no member's were missing.
const seconds = new Map();
// The server's Unix time in seconds at its last view. The browser's clock may differ.
let answeredSecond = 0;
const charts = {};
let group = new URLSearchParams(location.search).get('group') ?? '';
// The time of the last view of this group, in Unix milliseconds; 0 before the first.
let answeredAt = 0;
let before;
// The members that reported their calls in the last view, and whether the page lacks earlier calls
// of one of them.
let counted = new Set();
let lacksHistory = true;

// ---- what to show -------------------------------------------------------------------

// A member takes its statistics with it when it stops, so the page keeps those that it has seen.
function remember({ calls, members }, samples) {
  answeredSecond = calls.nowSecond;
  const reporting = new Set(members.filter(({ activity }) => activity).map(({ peer }) => peer));
  lacksHistory = samples < WINDOW_SECONDS && !reporting.isSubsetOf(counted);
  counted = reporting;
  for (const rates of calls.history) {
    const known = seconds.get(rates.second) ?? { byPeer: new Map(), isComplete: false };
    known.byPeer.set(rates.peer, rates);
    known.isComplete ||= members.every(({ peer }) => known.byPeer.has(peer));
    seconds.set(rates.second, known);
  }
  for (const at of seconds.keys()) if (at < answeredSecond - WINDOW_SECONDS) seconds.delete(at);
}

// Some members may not have ended the latest second, so it is not drawn yet.
const secondAt = (at) => (at < answeredSecond - 1 ? seconds.get(at) : undefined);

function series() {
  const first = answeredSecond + Math.round((Date.now() - answeredAt) / 1000) - WINDOW_SECONDS;
  const times = Array.from({ length: WINDOW_SECONDS }, (_, index) => first + index);
  const of = (name, combine) =>
    times.map((at) => {
      const members = [...(secondAt(at)?.byPeer.values() ?? [])];
      const values = members.flatMap((rates) => rates[name] ?? []);
      return values.length === 0 ? null : values.reduce((a, b) => combine(a, b));
    });
  return {
    throughput: [times, ...OUTCOMES.map((outcome) => of(outcome, (a, b) => a + b))],
    latency: [times, of('p50Ms', Math.max), of('p99Ms', Math.max)],
  };
}

// A keyspace can have data without calls, or calls without data.
function keyspacesOf({ keyspaces, calls }) {
  const byName = new Map();
  for (const part of [...keyspaces, ...calls.keyspaces]) {
    byName.set(part.name, { ...NO_DATA, ...NO_CALLS, ...byName.get(part.name), ...part });
  }
  return [...byName.values()].sort((a, b) => a.name.localeCompare(b.name));
}

// Lists the problems that the members report, each with the member that it affects.
function problemsOf(view) {
  return view.members.flatMap((member) =>
    (member.status?.problems ?? []).map((problem) => ({
      ...problem,
      peer: problem.peer || member.peer,
    })),
  );
}

// The same as in common/model/peer-id.ts, which a browser cannot import.
const shortPeerIds = (text) =>
  text.replaceAll(
    /("(?:[^"\\\n]|\\.)*"?)|(?<=[\w\]]:\d{1,5}):0:0(?![\w\]]|:[\w:])(?<!::[\da-f:]*)/g,
    '$1',
  );

function badgeOf(member) {
  if (!member.reachable) return ['down', 'Unreachable'];
  const { state, joined } = member.status;
  if (member.role === 'outsider') return ['outsider', 'Not a member'];
  if (!joined) return ['joining', 'Joining'];
  const kind = state.toLowerCase();
  const name = member.role === 'learner' && kind === 'follower' ? 'learner' : kind;
  return [kind, name[0].toUpperCase() + name.slice(1)];
}

function durationText(ms) {
  const total = Math.floor(ms / 1000);
  if (total < 60) return `${total} s`;
  if (total < 3600) return `${Math.floor(total / 60)} min`;
  if (total < 172_800) return `${Math.floor(total / 3600)} h`;
  return `${Math.floor(total / 86_400)} d`;
}

function sizeText(bytes) {
  if (bytes < 2 ** 20) return `${whole.format(Math.ceil(bytes / 2 ** 10))} KiB`;
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}

// A single error in five seconds must not be rounded to 0.
const rateText = (rate) => (rate > 0 && rate < 10 ? rate.toFixed(1) : whole.format(rate));

const latencyText = (ms) => (ms < 10 ? ms.toFixed(2) : ms.toFixed(ms < 100 ? 1 : 0));

// ---- drawing ------------------------------------------------------------------------

function setText(id, text) {
  const target = typeof id === 'string' ? element(id) : id;
  if (target.textContent !== text) target.textContent = text;
}

function figure(id, text, unit = '') {
  const target = element(id);
  target.replaceChildren(text);
  if (unit !== '')
    target.append(Object.assign(document.createElement('small'), { textContent: ` ${unit}` }));
}

function drawFigures({ calls, members }) {
  const { total, uncounted } = calls;
  for (const outcome of OUTCOMES) {
    figure(outcome, rateText(total[outcome]), '/ s');
    element(outcome).classList.toggle('occurring', total[outcome] > 0);
  }
  if (total.p99Ms === undefined) figure('tail', '–');
  else figure('tail', latencyText(total.p99Ms), 'ms');
  drawBudget(members.find((member) => member.self)?.activity);
  const missing = shortPeerIds(uncounted.join(', '));
  element('uncounted').hidden = uncounted.length === 0;
  setText(
    'uncounted',
    `The rates and latencies below lack the statistics of ${missing} (no response).`,
  );
}

function drawBudget(activity) {
  if (activity === undefined) return figure('budget', '–');
  const { keyBytes, memoryBudgetBytes } = activity;
  if (memoryBudgetBytes === 0) return figure('budget', '–', 'not active yet');
  const percent = whole.format((100 * keyBytes) / memoryBudgetBytes);
  return figure('budget', percent, `% of ${whole.format(memoryBudgetBytes / 2 ** 20)} MiB`);
}

function cell(row, position, text, small = '') {
  const target = row.cells[position];
  setText(target.firstChild, text);
  setText(target.lastChild, small);
}

function newRow(peer) {
  const row = document.createElement('tr');
  row.dataset.peer = peer;
  const head = Object.assign(document.createElement('th'), { scope: 'row' });
  row.append(head);
  for (let position = 1; position < 10; position++) row.append(document.createElement('td'));
  for (const each of row.cells) {
    each.append(document.createElement('span'), document.createElement('small'));
  }
  for (const each of [...row.cells].slice(2)) each.className = 'number';
  return row;
}

function noteOf(member) {
  if (!member.reachable) return '';
  if (member.installingSnapshot) return 'installing a snapshot';
  if (member.status.readonly) return 'read-only';
  return member.lastContactMs > SILENT_MS
    ? `no response for ${durationText(member.lastContactMs)}`
    : '';
}

function drawMember(row, member, lastIndex) {
  const [kind, name] = badgeOf(member);
  row.classList.toggle('unreachable', !member.reachable);
  cell(row, 0, shortPeerIds(member.peer), member.self ? 'this server' : '');
  drawLink(row.cells[0].firstChild, member);
  row.cells[1].firstChild.className = `badge ${kind}`;
  cell(row, 1, name, noteOf(member));
  drawIndexes(row, member.status, lastIndex);
  const { activity } = member;
  cell(row, 8, activity ? `${whole.format(activity.memoryBytes / 1_048_576)} MiB` : '–');
  cell(row, 9, activity ? durationText(activity.uptimeMs) : '–');
}

function drawIndexes(row, status, lastIndex) {
  const columns = [
    status?.term,
    status?.lastIndex,
    status?.committedIndex,
    status?.appliedIndex,
    status && Math.max(0, lastIndex - status.lastIndex),
    status?.snapshotIndex,
  ];
  for (const [position, value] of columns.entries()) {
    cell(row, position + 2, value === undefined ? '–' : whole.format(value));
  }
}

function drawLink(target, member) {
  const address = member.activity?.httpAddress ?? '';
  if (member.self || address === '') return;
  const link = Object.assign(document.createElement('a'), {
    href: `http://${address}/${location.search}`,
    textContent: shortPeerIds(member.peer),
  });
  if (target.firstChild?.href !== link.href) target.replaceChildren(link);
}

function drawMembers(view) {
  const body = element('members');
  const known = view.members.flatMap((member) => member.status ?? []);
  const lastIndex = Math.max(...known.map((status) => status.lastIndex));
  const rows = new Map([...body.rows].map((row) => [row.dataset.peer, row]));
  view.members.forEach((member, position) => {
    const row = rows.get(member.peer) ?? newRow(member.peer);
    rows.delete(member.peer);
    if (body.rows[position] !== row) body.insertBefore(row, body.rows[position] ?? null);
    drawMember(row, member, lastIndex);
  });
  for (const row of rows.values()) row.remove();
}

function drawKeyspaces(view) {
  const keyspaces = keyspacesOf(view);
  const body = element('keyspaces');
  body.closest('section').hidden = keyspaces.length === 0;
  while (body.rows.length > keyspaces.length) body.deleteRow(-1);
  keyspaces.forEach((keyspace, position) => {
    const columns = keyspaceColumns(keyspace);
    if (position === body.rows.length) {
      const parts = '<span></span><small></small>';
      const numbers = `<td class="number">${parts}</td>`.repeat(columns.length - 1);
      body.insertRow().innerHTML = `<th scope="row">${parts}</th>${numbers}`;
    }
    columns.forEach(([text, small], column) => cell(body.rows[position], column, text, small));
  });
}

// Returns the text of each column, and the note below it if there is one.
function keyspaceColumns(keyspace) {
  const { errorKinds, p99Ms, limitBytes } = keyspace;
  return [
    [keyspace.name],
    [rateText(keyspace.reads)],
    [rateText(keyspace.writes)],
    [rateText(keyspace.denials)],
    [rateText(keyspace.errors), errorKinds.join(', ').replaceAll('_', ' ')],
    [p99Ms === undefined ? '–' : `${latencyText(p99Ms)} ms`],
    [whole.format(keyspace.lockWaiters)],
    [whole.format(keyspace.keys)],
    [whole.format(keyspace.reservations)],
    [sizeText(keyspace.usedBytes)],
    [limitBytes === undefined ? 'shared' : sizeText(limitBytes)],
  ];
}

function drawProblems(view) {
  const [active, resolved] = [true, false].map((isActive) => {
    const lines = problemsOf(view)
      .filter((problem) => problem.active === isActive)
      .map(({ peer, kind, message }) => shortPeerIds(`${peer}: ${kind}: ${message}`));
    // Several members may report the same problem of the leader.
    return new Set(lines);
  });
  drawList(element('problems'), [...active]);
  drawList(element('resolved'), [...resolved.difference(active)]);
}

function drawList(list, lines) {
  list.parentElement.hidden = lines.length === 0;
  // Redrawing unchanged text would clear the selection of a user who is copying a command.
  if (list.textContent === lines.join('')) return;
  list.replaceChildren(
    ...lines.map((textContent) => Object.assign(document.createElement('li'), { textContent })),
  );
}

function noteEvents(view) {
  const members = view.members.filter(({ role }) => role !== 'outsider');
  // A server that waits to be added knows no group.
  if (members.length === 0) return;
  const roles = Object.fromEntries(members.map((member) => [member.peer, badgeOf(member)[1]]));
  const leader = roles[view.leader] === 'Unreachable' ? null : view.leader;
  if (leader !== before?.leader || (leader !== null && view.term !== before.term)) {
    note(
      leader === null ? 'No leader responds' : `${shortPeerIds(leader)} leads term ${view.term}`,
    );
  }
  if (before !== undefined) noteMembers(before.roles, roles);
  before = { leader, term: view.term, roles };
}

function noteMembers(oldRoles, roles) {
  for (const [peer, role] of Object.entries(roles)) {
    const old = oldRoles[peer];
    if (old === undefined) note(`${shortPeerIds(peer)} is a member now`);
    else if ((old === 'Unreachable') !== (role === 'Unreachable')) {
      note(`${shortPeerIds(peer)} ${role === 'Unreachable' ? 'cannot be reached' : 'is back'}`);
    }
  }
  for (const peer of Object.keys(oldRoles)) {
    if (roles[peer] === undefined) note(`${shortPeerIds(peer)} is no longer a member`);
  }
}

function note(text) {
  const item = document.createElement('li');
  const time = new Date();
  const stamp = Object.assign(document.createElement('time'), {
    dateTime: time.toISOString(),
    textContent: time.toLocaleTimeString('en-GB'),
  });
  item.append(stamp, text);
  element('events').prepend(item);
  while (element('events').children.length > EVENTS_MAX) element('events').lastChild.remove();
}

function drawCharts() {
  const data = series();
  const [times] = data.throughput;
  for (const [id, chart] of Object.entries(charts)) {
    chart.plot.batch(() => {
      chart.plot.setData(data[id], false);
      chart.plot.setScale('x', { min: times[0], max: times.at(-1) });
    });
    const empty = data[id].slice(1).every((values) => values.every((value) => value === null));
    chart.note.hidden = !empty;
  }
  element('incomplete').hidden = !times.some(isIncomplete);
}

const isIncomplete = (at) => secondAt(at)?.isComplete === false;

function shadeIncomplete(plot, colour) {
  const { ctx, bbox } = plot;
  const xOf = (at) => Math.round(plot.valToPos(at, 'x', true));
  ctx.save();
  ctx.fillStyle = colour;
  for (const at of plot.data[0].filter(isIncomplete)) {
    ctx.fillRect(xOf(at - 0.5), bbox.top, xOf(at + 0.5) - xOf(at - 0.5), bbox.height);
  }
  ctx.restore();
}

// A line needs two points, so a value between two gaps gets a dot.
function loneIndexes(plot, position) {
  const values = plot.data[position];
  const isGap = (index) => (values[index] ?? null) === null;
  return [...values.keys()].filter(
    (index) => !isGap(index) && isGap(index - 1) && isGap(index + 1),
  );
}

function makeCharts() {
  const style = getComputedStyle(document.documentElement);
  const colour = (name) => style.getPropertyValue(name).trim();
  const line = (name) => ({
    stroke: colour(name),
    width: 2,
    points: { show: false, filter: loneIndexes, size: 5, fill: colour(name) },
  });
  const outcomes = OUTCOMES.map((outcome) => line(`--${outcome}`));
  makeChart('throughput', outcomes, (value) => compact.format(value), colour);
  const lines = [line('--accent'), line('--second')];
  makeChart(
    'latency',
    lines,
    (value) => (value < 1000 ? `${value} ms` : `${value / 1000} s`),
    colour,
  );
  drawCharts();
}

function makeChart(id, lines, format, colour) {
  const target = element(id);
  charts[id]?.plot.destroy();
  target.replaceChildren();
  const axis = {
    stroke: colour('--muted'),
    font: '12px system-ui, sans-serif',
    grid: { stroke: colour('--grid'), width: 1 },
    ticks: { show: false },
  };
  const plot = new uPlot(
    {
      width: target.clientWidth,
      height: target.clientHeight,
      cursor: { show: false },
      legend: { show: false },
      padding: [8, 18, 0, 0],
      scales: {
        x: { time: true, auto: false },
        y: { range: (_, __, max) => [0, max > 0 ? max * 1.15 : 1] },
      },
      series: [{}, ...lines],
      hooks: { drawClear: [(self) => shadeIncomplete(self, colour('--warn-fill'))] },
      axes: [
        {
          ...axis,
          space: 80,
          values: (_, ticks) =>
            ticks.map((at) =>
              new Date(at * 1000).toLocaleTimeString('en-GB', {
                hour: '2-digit',
                minute: '2-digit',
              }),
            ),
          incrs: [60, 120, 300],
          size: 30,
        },
        { ...axis, size: 58, values: (_, ticks) => ticks.map(format) },
      ],
    },
    [[], ...lines.map(() => [])],
    target,
  );
  const note = Object.assign(document.createElement('p'), { textContent: 'No data yet' });
  target.append(note);
  charts[id] = { plot, note };
}

function drawHealth({ level, title, text }, name) {
  element('health').dataset.level = level;
  setText('health-title', title);
  setText('health-text', text);
  document.title = [title, name, 'Atomicraft'].filter(Boolean).join(' · ');
}

// Removes what describes the present, and marks the rest as old.
function drawStale(title, advice) {
  const time = new Date(answeredAt).toLocaleString('en-GB');
  const age = answeredAt === 0 ? '' : ` The data below is stale: the last answer was at ${time}.`;
  drawHealth({ level: 'bad', title, text: advice + age }, group);
  document.body.classList.add('stale');
  for (const id of [...OUTCOMES, 'tail', 'budget']) {
    figure(id, '–');
    element(id).classList.remove('occurring');
  }
  for (const row of element('members').rows) {
    row.cells[1].firstChild.className = 'badge';
    cell(row, 1, 'Unknown');
  }
  element('keyspaces').closest('section').hidden = true;
  element('uncounted').hidden = true;
  setText('footer', '');
  drawCharts();
}

function draw(view) {
  document.body.classList.remove('stale');
  drawHealth(view.health, view.group);
  setText('where', `group ${view.group}, seen from ${shortPeerIds(view.server.peer)}`);
  const changing = view.changing ? ', being changed' : '';
  const configuration = `configuration at index ${whole.format(view.configurationIndex)}${changing}`;
  setText('configuration', view.members.some(({ role }) => role === 'voter') ? configuration : '');
  setText(
    'footer',
    `Atomicraft ${view.server.version} · process ${view.server.pid} · ${view.server.ready ? 'ready' : `not ready: ${view.server.reason}`}`,
  );
  drawGroups(view);
  drawProblems(view);
  drawFigures(view);
  drawMembers(view);
  drawKeyspaces(view);
  noteEvents(view);
  drawCharts();
}

function drawGroups(view) {
  const choice = element('group');
  element('group-choice').hidden = view.groups.length < 2;
  if (choice.options.length !== view.groups.length) {
    choice.replaceChildren(...view.groups.map((name) => new Option(name, name)));
  }
  choice.value = view.group;
  element('json').href = `/status.json?group=${encodeURIComponent(view.group)}`;
  element('raft-stat').href = `/raft_stat/${encodeURIComponent(view.group)}`;
}

// ---- polling ------------------------------------------------------------------------

async function poll() {
  const asked = group;
  const missed = Math.max(0, Math.floor((Date.now() - answeredAt) / 1000));
  const samples = lacksHistory ? WINDOW_SECONDS : Math.min(WINDOW_SECONDS, missed + RECENT_SECONDS);
  const query = new URLSearchParams({ samples, ...(group === '' ? {} : { group }) });
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const response = await fetch(`/status.json?${query}`, { signal });
    const body = await response.text();
    if (asked !== group) return;
    if (response.ok) {
      const view = JSON.parse(body);
      remember(view, samples);
      answeredAt = Date.now();
      draw(view);
    } else if (response.status === 404) {
      const advice = `This server has no group "${group}". Correct or remove ?group= in the address.`;
      drawStale('No such group', advice);
    } else drawStale('No status', `The server answered ${response.status}: ${body.trim()}.`);
  } catch {
    const advice = 'Retrying every second. The other members also serve this page.';
    drawStale('This server is not responding', advice);
  }
}

// A hidden page polls too, because its tab shows the health.
async function run() {
  for (;;) {
    await poll();
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

document.addEventListener('freeze', () => drawStale('Paused', 'The browser has paused this page.'));
element('group').addEventListener('change', (event) => {
  group = event.target.value;
  history.replaceState(null, '', `?group=${encodeURIComponent(group)}`);
  seconds.clear();
  answeredAt = 0;
  before = undefined;
  void poll();
});
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', makeCharts);
new ResizeObserver(() => {
  for (const id of Object.keys(charts)) {
    const { clientWidth: width, clientHeight: height } = element(id);
    charts[id].plot.setSize({ width, height });
  }
}).observe(document.body);
makeCharts();
void run();
