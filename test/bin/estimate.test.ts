import { expect, test } from 'vitest';
import { murmurInProcess } from './in-process.ts';
import { murmur } from './murmur.ts';

const estimate = (parameters: string, step: string, uplink: string, ...flags: string[]) =>
  murmurInProcess(['estimate', '--parameters', parameters, '--step', step, '--uplink', uplink, ...flags]);

test('GPT-2 on a home uplink is streamed', async () => {
  const { status, stdout } = await estimate('124M', '300ms', '20mbit');
  expect(status).toBe(0);
  expect(stdout).toMatch(
    /0\.048 bits per parameter and step.*one of 16 partitions after each step.*1\.67 GB.*speed-up +0\.9 to 4\.0/s,
  );
});

test('in a short run, a home uplink is worth four peers, and more with a forwarder', async () => {
  const { stdout, stderr } = await estimate('124M', '300ms', '20mbit', '--peers', '16', '--max-steps', '600');
  expect(stdout).toMatch(
    /one of 12 partitions after each step.*peers +about 4 peers.*uploads \d+ Mbit\/s, about 1\d peers/s,
  );
  expect(stderr).toBe('');
});

test('in a long run, a home uplink is worth many peers only with a forwarder', async () => {
  const { stdout } = await estimate('124M', '300ms', '20mbit', '--max-steps', '5000');
  expect(stdout).toMatch(/^peers +about 4 peers.*\nforwarder .* about 1\d peers/m);
});

test('a fast uplink is worth many peers, and needs no forwarder', async () => {
  const { stdout } = await estimate('1M', '300ms', '1gbit');
  expect(stdout).toMatch(/peers +about 1\d peers.*forwarder +would add nothing/s);
});

test('fast steps on a fast link are limited by the sidecar, which lowers the speed-up', async () => {
  const { stdout, stderr } = await estimate('1B', '300ms', '10gbit', '--cores', '2');
  expect(stdout).toMatch(/one of \d\d partitions.*this model needs 17.*busy for \d+%.*speed-up +0\.3 to 0\.8/s);
  expect(stderr).toContain('syncs cannot keep up');
});

test('a size alone gives bits, cores and memory, marked as an estimate', async () => {
  const { stdout } = await murmur(['estimate', '--parameters', '8B']);
  expect(stdout).toMatch(/^This is an estimate for 4 peers.*0\.013 bits.*cores +21 .*host memory +99\.7 GB/s);
});

test('a link that is far too slow gets a warning and no figure', async () => {
  const { stdout, stderr } = await estimate('2B', '0.5s', '1mbit');
  expect(stdout).toContain('below the measured range');
  expect(stdout).toContain('no swarm is expected to beat one machine');
  expect(stderr).toContain('slower than one machine');
});

test.each([
  ['70B', '1s', '20mbit', 'up to 34B'],
  ['124M', '300', '20mbit', '--step'],
  ['124M', '1s', '20', '--uplink'],
])('%s, %s and %s are refused', async (parameters, step, uplink, cause) => {
  const { status, stderr } = await estimate(parameters, step, uplink);
  expect([status, stderr]).toEqual([2, expect.stringContaining(cause)]);
});
