import { expect, test } from 'vitest';
import { packTuple } from '../../../protocols/flat-tuple.ts';
import {
  MAX_HEAD_BYTES,
  MAX_REQUEST_BYTES,
  MAX_SAMPLES_PEERS,
  MAX_SNAPSHOT_ORIGINS,
  PIECE_BYTES,
} from '../../../protocols/snapshot/constants.ts';
import {
  decodeReceiverMessage,
  decodeSourceMessage,
  encodeReceiverMessage,
  encodeSourceMessage,
  type ReceiverMessage,
  type SourceMessage,
} from '../../../protocols/snapshot/messages.ts';
import { MAX_COUNT } from '../../../protocols/tuples.ts';

const snapshotHash = '0123456789abcdef'.repeat(4);
const longest = 'p'.repeat(128);
const hex = (n: number) => n.toString(16).padStart(16, '0');

test.each<ReceiverMessage>([
  { kind: 'ask', snapshotHash: null },
  { kind: 'ask', snapshotHash },
  { kind: 'send', offset: 0 },
  { kind: 'send', offset: MAX_COUNT },
])('the receiver message %j round-trips', (message) => {
  const bytes = encodeReceiverMessage(message);
  expect(bytes.length).toBeLessThanOrEqual(MAX_REQUEST_BYTES);
  expect(decodeReceiverMessage(bytes)).toEqual(message);
});

test.each<[string, SourceMessage]>([
  ['nothing', { kind: 'head', head: { vector: [], samples: [], snapshotBytes: 1, snapshotHash } }],
  [
    'the most that it can',
    {
      kind: 'head',
      head: {
        vector: Array.from({ length: MAX_SNAPSHOT_ORIGINS }, (_, n) => [`${longest}/${hex(n)}`, MAX_COUNT] as const),
        samples: Array.from({ length: MAX_SAMPLES_PEERS }, () => [longest, MAX_COUNT] as const),
        snapshotBytes: MAX_COUNT,
        snapshotHash,
      },
    },
  ],
  ['a piece', { kind: 'piece', bytes: new Uint8Array(PIECE_BYTES).fill(7) }],
  ['an empty piece', { kind: 'piece', bytes: new Uint8Array(0) }],
  ['that it is busy', { kind: 'busy' }],
])('a source message with %s round-trips', (_what, message) => {
  const bytes = new Uint8Array(Buffer.concat(encodeSourceMessage(message)));
  expect(bytes.length).toBeLessThanOrEqual(MAX_HEAD_BYTES);
  expect(decodeSourceMessage(bytes)).toEqual(message);
});

test('a header with millions of empty lists is rejected before they are allocated', () => {
  const lists = Array.from({ length: 65_535 }, () => []);
  const hostile = packTuple([2, Array.from({ length: 200 }, () => lists), [], 1, new Uint8Array(32)]);
  expect(hostile.length).toBeLessThan(MAX_HEAD_BYTES);
  const before = process.memoryUsage();
  expect(() => decodeSourceMessage(hostile)).toThrow(expect.objectContaining({ code: 'MESSAGE_INVALID' }));
  const after = process.memoryUsage();
  expect(after.heapUsed + after.external - before.heapUsed - before.external).toBeLessThan(2 ** 26);
});
