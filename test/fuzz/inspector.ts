import { once } from 'node:events';

type EvaluateResponse = { readonly result: { readonly result: { readonly value?: unknown } } };

/** Evaluates an expression in another Node process whose inspector listens at `url`. */
export async function evaluateIn(url: string, expression: string): Promise<unknown> {
  const socket = new WebSocket(url);
  try {
    await once(socket, 'open');
    const params = { expression, returnByValue: true };
    socket.send(JSON.stringify({ id: 1, method: 'Runtime.evaluate', params }));
    const [{ data }] = (await once(socket, 'message')) as [{ readonly data: string }];
    return (JSON.parse(data) as EvaluateResponse).result.result.value;
  } finally {
    socket.close();
  }
}
