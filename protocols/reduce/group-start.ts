import { createHash } from 'node:crypto';
import * as z from 'zod';
import { peerOf } from '../../src/sum/origin.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { invalidMessage } from '../../src/support/errors.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, hexField } from '../tuples.ts';
import { allGather } from './all-gather.ts';
import type { AllReduceInput } from './all-reduce.ts';
import type { Contribution } from './messages.ts';

const DIGEST_BYTES = 16;
/** An upper bound on an encoded introduction. */
export const MAX_INTRODUCTION_BYTES = 64;

const introductionSchema = z.tuple([countField, countField, countField, countField, hexField(DIGEST_BYTES)]);

/** What one peer brings to a new group. */
export interface Introduction {
  /** The number of rounds that it has completed with the swarm. */
  readonly turn: number;
  /** The samples of the peers outside the group, as far as it knows. */
  readonly absentSamples: number;
  /** The state of its outer optimizer, and how often that has been called. */
  readonly state: Uint8Array;
  readonly calls: number;
}

/** What all peers of a new group go on from. */
export interface GroupStart extends Pick<Introduction, 'turn' | 'absentSamples'> {
  readonly shares: readonly Contribution[];
  /** The state of the outer optimizer, or null if this peer has it already. */
  readonly state: Uint8Array | null;
}

type Input = Omit<AllReduceInput, 'own' | 'turn'>;

/**
 * Exchanges the introductions, which is also a barrier. The peer whose outer optimizer is furthest ahead then sends its
 * state to those that have another. Throws STREAM_CLOSED and MESSAGE_INVALID.
 */
export async function startGroup(input: Input, own: Introduction, maxStateBytes: number): Promise<GroupStart> {
  const hash = createHash('sha256').update(own.state).digest().subarray(0, DIGEST_BYTES);
  const bytes = packTuple([own.turn, own.absentSamples, own.calls, own.state.length, hash]);
  const gathered = await allGather({ ...input, turn: 0 }, bytes);
  const [self, ...others] = [{ share: input.share, bytes }, ...gathered].map(({ share, bytes }) => {
    const fields = decodeTuple('introduction', bytes, introductionSchema, MAX_INTRODUCTION_BYTES, 6);
    const [turn, absentSamples, calls, length, digest] = fields;
    return { name: peerOf(share.origin), share, turn, absentSamples, calls, length, digest };
  });
  const all = [self!, ...others];
  const source = all.toSorted((a, b) => b.calls - a.calls || (a.name < b.name ? -1 : 1))[0]!;
  const lacking = all.filter(({ digest }) => digest !== source.digest);
  if (lacking.length > 0 && source.length > maxStateBytes)
    throw invalidMessage('introduction', 'state', 'is too large');
  if (source === self) await Promise.all(lacking.map(({ name }) => sendState(input, name, own.state)));
  return {
    turn: Math.max(...all.map(({ turn }) => turn)),
    absentSamples: Math.max(...all.map(({ absentSamples }) => absentSamples)),
    shares: all.map(({ share }) => share),
    state: lacking.includes(self!) ? await receiveState(input, source) : null,
  };
}

async function sendState({ channels }: Input, to: string, state: Uint8Array): Promise<void> {
  const padded = paddedFor(state.length);
  new Uint8Array(padded.buffer).set(state);
  for (const [step, values] of piecesOf(padded, channels.chunkLength))
    await channels.send(to, { turn: 0, step, shares: [], values });
}

async function receiveState(
  { channels, signal }: Input,
  { name, length, digest }: { readonly name: string; readonly length: number; readonly digest: string },
): Promise<Uint8Array> {
  const padded = paddedFor(length);
  for (const [step, piece] of piecesOf(padded, channels.chunkLength))
    piece.set((await channels.receive(name, { turn: 0, step, length: piece.length }, signal)).values);
  const state = bytesOfEntries(padded).subarray(0, length);
  if (!createHash('sha256').update(state).digest('hex').startsWith(digest))
    throw invalidMessage('introduction', 'state', 'has another digest');
  return state;
}

function paddedFor(bytes: number): Int32Array {
  return new Int32Array(Math.ceil(bytes / Int32Array.BYTES_PER_ELEMENT));
}

/** Yields each piece with its step. Step 0 is the introduction. */
function* piecesOf(values: Int32Array, length: number): Generator<[number, Int32Array]> {
  for (let at = 0; at < values.length; at += length) yield [1 + at / length, values.subarray(at, at + length)];
}
