import { createHash } from 'node:crypto';
import { PROBE_VALUES } from '../../protocols/tensors/messages.ts';
import { asBytes } from '../../src/support/bytes.ts';
import { configError, type MurmurError } from '../../src/support/errors.ts';
import { type ModelTensor, shapeText } from '../sidecar/model-layout.ts';
import type { LoopTensor } from './loop-tensors.ts';

/** The tensors of the user's loop, and what has happened to them since the peer joined. */
export class LoopModel {
  readonly #list: () => readonly LoopTensor[];
  #tensors: Map<string, LoopTensor>;
  /** The roles that the tensors had when the peer joined. */
  readonly #joined: ReadonlyMap<string, LoopTensor>;
  readonly #checksums = new Map<string, string>();

  /** @param list Returns the current tensors. The loop may replace them, or freeze and unfreeze layers. */
  constructor(list: () => readonly LoopTensor[]) {
    this.#list = list;
    this.#tensors = new Map(list().map((tensor) => [tensor.name, tensor]));
    this.#joined = this.#tensors;
  }

  get all(): LoopTensor[] {
    return [...this.#tensors.values()];
  }

  get trainable(): LoopTensor[] {
    return this.all.filter(({ name }) => this.#joined.get(name)?.role === 'trainable');
  }

  named(names: readonly string[]): LoopTensor[] {
    return names.map((name) => this.#tensors.get(name)!);
  }

  /** Records the values of the tensors that are not trainable, so that `changed` can compare with them. */
  async remember(): Promise<void> {
    for (const tensor of this.untrained) this.#checksums.set(tensor.name, await checksumOf(tensor));
  }

  get untrained(): LoopTensor[] {
    return this.all.filter(({ name }) => this.#joined.get(name)?.role !== 'trainable');
  }

  /** Follows tensors that were replaced. Throws CONFIG_INVALID if a trainable one was added or resized. */
  refresh(): void {
    const current = this.#list();
    for (const { name, role, shape } of current) {
      const joined = this.#joined.get(name);
      if (joined === undefined && role === 'trainable') throw changedModel(`${name} was added after this peer joined`);
      if (joined?.role === 'trainable' && shapeText(joined.shape) !== shapeText(shape)) {
        throw changedModel(`${name} was resized after this peer joined`);
      }
    }
    this.#tensors = new Map([...this.trainable, ...current].map((tensor) => [tensor.name, tensor]));
  }

  /** Throws CONFIG_INVALID if a tensor has been unfrozen and trained. */
  async requireFrozen(): Promise<void> {
    const [unfrozen] = await this.#changedOf(this.untrained.filter(({ role }) => role === 'trainable'));
    if (unfrozen === undefined) return;
    throw changedModel(`${unfrozen} was frozen when this peer joined, but is being trained now`);
  }

  /** Returns the names of the tensors that are not trainable, and are new or have changed. */
  changed(): Promise<string[]> {
    return this.#changedOf(this.untrained);
  }

  async #changedOf(tensors: readonly LoopTensor[]): Promise<string[]> {
    const names: string[] = [];
    for (const tensor of tensors) {
      if ((await checksumOf(tensor)) !== this.#checksums.get(tensor.name)) names.push(tensor.name);
    }
    return names;
  }
}

export async function describeTensor({ name, shape, role, outputAxis, read }: LoopTensor): Promise<ModelTensor> {
  const values = role === 'trainable' ? new Float32Array() : await read();
  const length = Math.min(PROBE_VALUES, values.length);
  const probe = Array.from({ length }, (_, index) => values[Math.floor((index * values.length) / length)]!);
  return {
    name,
    shape: [...shape],
    role,
    outputAxis,
    precision: 'float32',
    probe: probe.map((each) => (Number.isFinite(each) ? each : 0)),
  };
}

async function checksumOf({ read }: LoopTensor): Promise<string> {
  const bytes = asBytes(await read());
  return createHash('sha256').update(bytes).digest('base64');
}

function changedModel(problem: string): MurmurError {
  const hint = 'finish and join again after changing which tensors are trained';
  return configError('model', problem, hint);
}
