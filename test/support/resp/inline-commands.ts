import { encodeRequest, RawClient } from './raw-client.ts';

/**
 * Pipelines commands on a new connection. Their arguments contain no spaces, and the replies have
 * spaces for line ends.
 */
export async function pipeline(port: number, ...commands: readonly string[]): Promise<string[]> {
  using client = await RawClient.connect(port);
  client.write(commands.map((command) => encodeRequest(command.split(' '))).join(''));
  const replies = await client.replies(commands.length);
  return replies.map((reply) => reply.replaceAll('\r\n', ' ').trimEnd());
}
