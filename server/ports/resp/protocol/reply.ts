import { Buffer } from 'node:buffer';

/** An encoded reply, as a byte string. */
export type Reply = string;

/** An int64. Most are numbers, which need no allocation. Those beyond 2^53 must be bigints. */
export type Int64 = number | bigint;

/** What a command returns. A script receives an integer or a bulk string without its encoding. */
export type Returned = Reply | Int64 | { readonly bulk: string };

/** The version of RESP that a connection uses. */
export type Protocol = 2 | 3;

export const OK: Reply = '+OK\r\n';

export function simple(text: string): Reply {
  return `+${text}\r\n`;
}

const ERROR_BYTES_MAX = 32_768;

/** `text` starts with a code such as ERR. It may quote input, so it is cut and loses its line breaks. */
export function error(text: string): Reply {
  return `-${text.slice(0, ERROR_BYTES_MAX).replaceAll(/[\r\n]/g, ' ')}\r\n`;
}

export function integer(value: Int64): Reply {
  return `:${value}\r\n`;
}

export function encoded(returned: Returned): Reply {
  if (typeof returned === 'string') return returned;
  return typeof returned === 'object' ? bulk(returned.bulk) : integer(returned);
}

export function bulk(bytes: string): Reply {
  return `$${bytes.length}\r\n${bytes}\r\n`;
}

export function nil(protocol: Protocol): Reply {
  return protocol === 3 ? '_\r\n' : '$-1\r\n';
}

export function nilArray(protocol: Protocol): Reply {
  return protocol === 3 ? '_\r\n' : '*-1\r\n';
}

export function array(elements: readonly Reply[]): Reply {
  let reply = `*${elements.length}\r\n`;
  for (const element of elements) reply += element;
  return reply;
}

export function bulks(strings: readonly string[]): Reply {
  return array(strings.map(bulk));
}

/** RESP2 has no maps, and sends the keys and values as one array. */
export function map(protocol: Protocol, entries: Readonly<Record<string, Reply>>): Reply {
  return orderedMap(
    protocol,
    Object.entries(entries).flatMap(([key, value]) => [bulk(key), value]),
  );
}

/** As `map`, given each key followed by its value. An object would reorder numeric keys. */
export function orderedMap(protocol: Protocol, elements: readonly Reply[]): Reply {
  return protocol === 3 ? `%${elements.length / 2}\r\n${elements.join('')}` : array(elements);
}

/** Text that a client should display without quoting. */
export function verbatim(protocol: Protocol, bytes: string): Reply {
  const content = `txt:${bytes}`;
  return protocol === 3 ? `=${content.length}\r\n${content}\r\n` : bulk(bytes);
}

const NOT_ASCII = /[\x80-\uffff]/;

/** Returns the UTF-8 encoding of text as a byte string. */
export function utf8Bytes(text: string): string {
  return NOT_ASCII.test(text) ? Buffer.from(text).toString('latin1') : text;
}
