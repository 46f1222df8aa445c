import { readFileSync } from 'node:fs';
import { readPackageFile } from '../resources/package-file.ts';
import { plain, type HttpResponse, type HttpRequest, type HttpRoutes } from './http-server.ts';
import type { ClusterView } from './view.ts';

/** The data behind the HTTP routes, provided by the server. */
export type MonitoringSource = {
  readonly groups: () => readonly string[];
  /**
   * Returns the first failure that requires restarting the process, or undefined if it is healthy.
   */
  readonly failure: () => string | undefined;
  /**
   * Returns the reasons why this server is not ready, one per group, or an empty list if it is
   * ready.
   */
  readonly notReady: () => readonly string[];
  /** Returns undefined if the group does not exist. */
  readonly view: (group: string, samplesMax: number) => Promise<ClusterView> | undefined;
  /** Returns a group's status in braft's text format, with LF line ends, or undefined if the group does not exist. */
  readonly raftStat: (group: string) => string | undefined;
  readonly metrics: () => Promise<{ readonly contentType: string; readonly body: string }>;
};

const SAMPLES_MAX = 600;
const SAMPLES_DEFAULT = 60;
/** A view calls every other member, and these calls continue after a caller has disconnected. */
const VIEWS_MAX = 16;

export function monitoringRoutes(source: MonitoringSource): HttpRoutes {
  const assets = loadAssets();
  let views = 0;
  return (request) => {
    const asset = assets.get(request.path);
    if (asset !== undefined) return asset;
    switch (request.path) {
      case '/healthz':
        return healthz(source);
      case '/readyz':
        return readyz(source);
      case '/metrics':
        return metrics(source);
      case '/status.json':
        if (views >= VIEWS_MAX) return plain(503, 'too many status requests; try again\n');
        views++;
        return statusJson(source, request).finally(() => views--);
      default:
        return raftStat(source, request);
    }
  };
}

function loadAssets(): ReadonlyMap<string, HttpResponse> {
  const here = (name: string) => readFileSync(new URL(name, import.meta.url));
  const asset = (body: Buffer, type: string): HttpResponse => ({
    status: 200,
    contentType: `${type}; charset=utf-8`,
    body,
  });
  const library = (file: string, type: string) => {
    return { ...asset(readPackageFile(file), type), cacheable: true };
  };
  return new Map([
    ['/', asset(here('status.html'), 'text/html')],
    ['/assets/status.css', asset(here('status.css'), 'text/css')],
    ['/assets/status.js', asset(here('status.js'), 'text/javascript')],
    ['/assets/uplot.css', library('uplot/dist/uPlot.min.css', 'text/css')],
    ['/assets/uplot.js', library('uplot/dist/uPlot.iife.min.js', 'text/javascript')],
  ]);
}

function healthz(source: MonitoringSource): HttpResponse {
  const failure = source.failure();
  return failure === undefined ? plain(200, 'ok\n') : plain(503, `${failure}\n`);
}

function readyz(source: MonitoringSource): HttpResponse {
  const reasons = source.notReady();
  return reasons.length === 0 ? plain(200, 'ok\n') : plain(503, `${reasons.join('\n')}\n`);
}

async function metrics(source: MonitoringSource): Promise<HttpResponse> {
  const { contentType, body } = await source.metrics();
  return { status: 200, contentType, body };
}

async function statusJson(source: MonitoringSource, request: HttpRequest): Promise<HttpResponse> {
  const group = request.query.get('group') ?? source.groups()[0] ?? '';
  const samples = request.query.get('samples') ?? String(SAMPLES_DEFAULT);
  if (!/^\d{1,4}$/.test(samples)) return plain(400, 'samples: expected a whole number\n');
  const view = await source.view(group, Math.min(Number(samples), SAMPLES_MAX));
  if (view === undefined) return plain(404, 'no such group on this server\n');
  const body = JSON.stringify(view);
  return { status: 200, contentType: 'application/json; charset=utf-8', body };
}

/**
 * Serves braft's status page: /raft_stat for all groups of this server, /raft_stat/GROUP for one.
 */
function raftStat(source: MonitoringSource, request: HttpRequest): HttpResponse | undefined {
  const match = /^\/raft_stat(?:\/(.*))?$/.exec(request.path);
  if (match === null) return undefined;
  const named = match[1] ?? '';
  const groups = named === '' ? source.groups() : [named];
  const texts = groups.flatMap((group) => source.raftStat(group) ?? []);
  if (request.wantsHtml) return html(texts.join('\n'), source.groups());
  return plain(200, texts.join('\n').replaceAll('\n', '\r\n'));
}

function html(text: string, groups: readonly string[]): HttpResponse {
  const links = groups
    .map((group) => `<a href="/raft_stat/${encodeURIComponent(group)}">${escaped(group)}</a>`)
    .join(' ');
  const body =
    `<!doctype html><html lang="en"><meta charset="utf-8"><title>raft_stat</title>` +
    `<p><a href="/">status page</a> ${links}</p>` +
    `<p>${escaped(text).replaceAll('\n', '<br>\n')}</p></html>\n`;
  return { status: 200, contentType: 'text/html; charset=utf-8', body };
}

function escaped(text: string): string {
  const entities: Readonly<Record<string, string>> = {
    '&': '&amp;',
    '<': '&lt;',
    '>': '&gt;',
    '"': '&quot;',
  };
  return text.replaceAll(/[&<>"]/g, (character) => entities[character] ?? character);
}
