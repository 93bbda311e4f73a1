import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';

const listen = ['/ip4/127.0.0.1/tcp/0'];
const AT_A_TIME = 20;
const TIMES = 20;

/** Returns whether a connection with an invalid handshake got any response. */
const isAnswered = (port: number) =>
  new Promise<boolean>((resolve) => {
    let answered = false;
    const socket = connect(port, '127.0.0.1', () => socket.write(new Uint8Array(4096)));
    socket.on('data', () => {
      answered = true;
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(answered));
  });

test('a host that keeps failing handshakes is throttled, but its real peers can still connect', async () => {
  const sharedKey = new Uint8Array(32).fill(7);
  const server = await createLibp2pNetwork({ listen, sharedKey });
  const client = await createLibp2pNetwork({ listen, sharedKey });
  onTestFinished(async () => void (await Promise.all([server.stop(), client.stop()])));
  await Promise.all([server.start(), client.start()]);
  const port = Number(/tcp\/(\d+)/.exec(server.addresses[0]!)![1]);
  const answers: boolean[] = [];
  for (let time = 0; time < TIMES; time++) {
    answers.push(...(await Promise.all(Array.from({ length: AT_A_TIME }, () => isAnswered(port)))));
  }
  const answered = answers.filter(Boolean).length;
  expect(answered).toBeGreaterThan(AT_A_TIME);
  expect(answered).toBeLessThan((AT_A_TIME * TIMES) / 2);
  await expect.poll(() => client.dial(server.addresses).catch(() => null)).toBe(server.self);
});
