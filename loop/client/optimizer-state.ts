import { stateError } from '../../src/support/errors.ts';
import { type TensorLike, upload, type Values, type VariableLike, variableValues } from './variable-values.ts';

/** A `tf.Optimizer`. Its first weight is its number of steps. */
export interface OptimizerLike {
  getClassName(): string;
  applyGradients?(gradients: never): void;
  getConfig?(): Readonly<Record<string, unknown>>;
  getWeights?(): Promise<readonly { readonly tensor: TensorLike }[]>;
  setWeights?(weights: never): Promise<void>;
}

/** A tensor on its way to or from a file. */
export interface StoredTensor extends Pick<Values, 'shape' | 'read'> {
  readonly name: string;
}

/** Returns nothing for plain SGD, which has no state, and for Adamax, which does not show it. */
export async function optimizerTensors(optimizer: OptimizerLike | undefined): Promise<StoredTensor[]> {
  const [count, ...slots] = (await optimizer?.getWeights?.().catch(() => undefined)) ?? [];
  if (optimizer === undefined || count === undefined) return [];
  // Unlike the slots, this tensor is made for the caller.
  const steps = Float32Array.from(await count.tensor.data());
  count.tensor.dispose();
  if (slots.length === 0) return [];
  const tensors = [
    { shape: [], read: async () => steps },
    ...slots.map(({ tensor }) => ({ shape: tensor.shape, read: () => tensor.data() as Promise<Float32Array> })),
  ];
  return tensors.map((tensor, index) => ({ ...tensor, name: prefixOf(optimizer) + index }));
}

/** Throws STATE_UNUSABLE for an optimizer that would start afresh. */
export function requireRestorable(optimizer: OptimizerLike | undefined, folder: string): void {
  if (optimizer?.getClassName() !== 'Adamax') return;
  const hint = 'use Adam, or pass step to go on with a new optimizer';
  throw stateError(folder, 'lacks the state of Adamax, which TensorFlow.js cannot export', hint);
}

/** Changes nothing if the tensors are those of another kind of optimizer, or have diverged. */
export async function restoreOptimizer(optimizer: OptimizerLike, stored: readonly StoredTensor[]): Promise<void> {
  const own = stored.filter(({ name }) => name.startsWith(prefixOf(optimizer)));
  const values = await Promise.all(own.map((tensor) => tensor.read()));
  if (own.length === 0 || !values.every((each) => each.every(Number.isFinite))) return;
  const weights = own.map(({ name, shape }, index) => ({ name, tensor: upload(values[index]!, shape) }));
  await optimizer.setWeights?.(weights as never);
  for (const { tensor } of weights) tensor.dispose();
}

/** Otherwise the momentum of a discarded step would spoil the next rounds too. */
export async function clearMomentum(optimizer: OptimizerLike | undefined): Promise<void> {
  const [count, ...slots] = (await optimizer?.getWeights?.().catch(() => undefined)) ?? [];
  count?.tensor.dispose();
  // The slots are listed by kind, with one of each kind per variable.
  const layouts: Record<string, readonly [kind: number, kinds: number]> = {
    Momentum: [0, 1],
    Adam: [0, 2],
    RMSProp: [1, optimizer?.getConfig?.()['centered'] ? 3 : 2],
  };
  const [kind, kinds] = layouts[optimizer?.getClassName() ?? ''] ?? [1, 1];
  for (const { tensor } of slots.slice((kind * slots.length) / kinds, ((kind + 1) * slots.length) / kinds))
    await variableValues(tensor as VariableLike).write(async (values) => void values.fill(0));
}

/** A centered RMSProp has more slots. */
function prefixOf(optimizer: OptimizerLike): string {
  return `optimizer:${optimizer.getConfig?.()['centered'] ? 'Centered' : ''}${optimizer.getClassName()}.`;
}
