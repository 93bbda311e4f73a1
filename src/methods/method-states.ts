import { isDeepStrictEqual } from 'node:util';
import { Deserializer, Serializer } from 'node:v8';
import * as z from 'zod';
import { configError, invalidMessage } from '../support/errors.ts';
import { positionOf, resumedAt } from '../support/random.ts';
import { tryOrNull } from '../support/try-or-null.ts';
import type { StatefulContext } from './definitions.ts';

/** What a method keeps for one array between its calls. */
export interface MethodSlot<State = unknown> {
  context: StatefulContext<string, State>;
  /** The number of calls so far. */
  round: number;
}

const slotSchema = z.object({ state: z.unknown(), round: z.int().min(0), position: z.array(z.int32()).length(4) });
type SavedSlot = z.infer<typeof slotSchema>;
const savedSchema = z.map(z.string(), slotSchema);

/** The states of one peer's methods, with their counters and random generators, in a form that checkpoints can store. */
export class MethodStates {
  readonly #slots = new Map<string, MethodSlot>();
  /** The restored states whose slots do not exist yet. */
  #pending: z.infer<typeof savedSchema> = new Map();

  /** Returns the slot of a key, which names the method and the array. A restored state replaces that of `create`. */
  slot<State>(key: string, create: () => StatefulContext<string, State>): MethodSlot<State> {
    if (!this.#slots.has(key)) {
      this.#slots.set(key, { context: create(), round: 0 });
      this.#adopt(key);
    }
    return this.#slots.get(key) as MethodSlot<State>;
  }

  /** Returns no bytes if there is no state. Throws CONFIG_INVALID. */
  save(): Uint8Array {
    const saved = new Map(this.#pending);
    for (const [key, slot] of this.#slots) saved.set(key, savedOf(slot));
    return saved.size === 0 ? new Uint8Array() : serializeStates(saved);
  }

  /** Throws MESSAGE_INVALID. */
  restore(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    try {
      this.#pending = savedSchema.parse(deserialize(bytes));
    } catch {
      throw invalidMessage('checkpoint', 'state', 'is corrupt');
    }
    for (const key of this.#slots.keys()) this.#adopt(key);
    // The other slots belong to a pruner that the run no longer uses.
    if (this.#slots.size > 0) this.#pending.clear();
  }

  #adopt(key: string): void {
    const [slot, saved] = [this.#slots.get(key)!, this.#pending.get(key)];
    if (saved === undefined) return;
    this.#pending.delete(key);
    resume(slot, saved);
  }
}

/** Serializes some slots for another peer. Throws CONFIG_INVALID. */
export function saveSlots(slots: readonly MethodSlot[]): Uint8Array {
  return serializeStates(slots.map(savedOf));
}

/** Replaces the contents of slots with another peer's. Throws MESSAGE_INVALID, and then changes nothing. */
export function loadSlots(slots: readonly MethodSlot[], bytes: Uint8Array): void {
  const invalid = (problem: string) => invalidMessage('outer optimizer', 'state', problem);
  const saved = tryOrNull(() => z.array(slotSchema).length(slots.length).parse(deserialize(bytes)));
  if (saved === null) throw invalid('is corrupt');
  if (!slots.every(({ context }, index) => fits(saved[index]!.state, context.state)))
    throw invalid('does not have the form that createState returns');
  for (const [index, slot] of slots.entries()) resume(slot, saved[index]!);
}

/** A method can change the contents of its state, but neither its type nor the length of a typed array. */
function fits(state: unknown, own: unknown): boolean {
  const { toString: typeOf } = Object.prototype;
  if (typeOf.call(state) !== typeOf.call(own)) return false;
  return !ArrayBuffer.isView(own) || (state as ArrayBufferView).byteLength === own.byteLength;
}

function savedOf({ context, round }: MethodSlot): SavedSlot {
  return { state: context.state, round, position: [...positionOf(context.random)] };
}

function resume(slot: MethodSlot, { state, round, position }: SavedSlot): void {
  slot.context = { ...slot.context, state, random: resumedAt(slot.context.random, position) };
  slot.round = round;
}

function serializeStates(saved: unknown): Uint8Array {
  try {
    return serialize(saved);
  } catch (error) {
    throw configError('createState', `the state cannot be saved (${error})`, 'keep only arrays and plain data in it');
  }
}

/** Whether a checkpoint gives this value back unchanged. It would lose a function, or the class of an object. */
export function isStorable(state: unknown): boolean {
  return tryOrNull(() => isDeepStrictEqual(deserialize(serialize(state)), state)) ?? false;
}

/** Unlike `v8.serialize`, this keeps views of one buffer together. Later versions of Node.js can read the result. */
function serialize(value: unknown): Uint8Array {
  const serializer = new Serializer();
  serializer.writeHeader();
  serializer.writeValue(value);
  return serializer.releaseBuffer();
}

function deserialize(bytes: Uint8Array): unknown {
  const deserializer = new Deserializer(bytes);
  deserializer.readHeader();
  return deserializer.readValue();
}
