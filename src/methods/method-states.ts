import { isDeepStrictEqual } from 'node:util';
import { Deserializer, Serializer } from 'node:v8';
import * as z from 'zod';
import { configError, MurmurError } from '../support/errors.ts';
import { positionOf, resumedAt } from '../support/random.ts';
import type { StatefulContext } from './definitions.ts';

/** What a method keeps for one array between its calls. */
export interface MethodSlot<State = unknown> {
  context: StatefulContext<string, State>;
  /** The number of calls so far. */
  round: number;
}

const savedSchema = z.map(
  z.string(),
  z.object({ state: z.unknown(), round: z.int().min(0), position: z.array(z.int32()).length(4) }),
);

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

  /** Whether a restored state, whose key has this prefix, is still waiting for its slot. */
  hasPending(prefix: string): boolean {
    return [...this.#pending.keys()].some((key) => key.startsWith(prefix));
  }

  /** Returns no bytes if there is no state. Throws CONFIG_INVALID. */
  save(): Uint8Array {
    const saved = new Map(this.#pending);
    for (const [key, { context, round }] of this.#slots)
      saved.set(key, { state: context.state, round, position: positionOf(context.random) });
    try {
      return saved.size === 0 ? new Uint8Array() : serialize(saved);
    } catch (error) {
      throw configError('createState', `the state cannot be saved (${error})`, 'keep only arrays and plain data in it');
    }
  }

  /** Throws MESSAGE_INVALID. */
  restore(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    try {
      this.#pending = savedSchema.parse(deserialize(bytes));
    } catch {
      throw new MurmurError({ code: 'MESSAGE_INVALID', message: 'checkpoint', field: 'state', problem: 'is corrupt' });
    }
    for (const key of this.#slots.keys()) this.#adopt(key);
    // The other slots belong to a pruner that the run no longer uses.
    if (this.#slots.size > 0) this.#pending.clear();
  }

  #adopt(key: string): void {
    const [slot, saved] = [this.#slots.get(key)!, this.#pending.get(key)];
    if (saved === undefined) return;
    this.#pending.delete(key);
    slot.context = { ...slot.context, state: saved.state, random: resumedAt(slot.context.random, saved.position) };
    slot.round = saved.round;
  }
}

/** Whether a checkpoint gives this value back unchanged. It would lose a function, or the class of an object. */
export function isStorable(state: unknown): boolean {
  try {
    return isDeepStrictEqual(deserialize(serialize(state)), state);
  } catch {
    return false;
  }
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
