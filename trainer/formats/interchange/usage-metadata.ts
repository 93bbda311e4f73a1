import { describeInput } from '../../data/images/normalization.ts';
import type { Preparation } from '../../data/preparation.ts';
import { HASHED_ENCODING } from '../../data/tables/category-hash.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { TaskName } from '../../tasks/task.ts';
import type { Container } from '../mur/container.ts';
import { storedPreparation, type Usage, usageSchema } from '../mur/usage.ts';
import { usageOf } from '../mur/usage-of.ts';

/** Metadata saved with an exported model, so that other frameworks can prepare its inputs and read its outputs. */
export interface UsageMetadata {
  /** A human-readable description of the input. */
  readonly input: string;
  readonly task: TaskName;
  /** The output names, in order. Omitted if the outputs are tokens. */
  readonly classes?: readonly string[];
  /** The preprocessing parameters. A `tokenizer.json` is stored separately, in `tokenizer`. */
  readonly preparation: unknown;
  readonly tokenizer?: string;
}

export function usageMetadata(container: Pick<Container, 'model' | 'usage'>): UsageMetadata {
  const { task, preparation } = usageOf(container);
  const { input, outputs } = preparation;
  const tokenizer = input.kind === 'text' && input.tokens.kind === 'tokenizer' ? input.tokens.json : null;
  return {
    input: inputText(container, input),
    task,
    ...(outputs && { classes: outputs }),
    preparation:
      tokenizer === null
        ? storedPreparation(preparation)
        : { ...preparation, input: { kind: 'text', tokens: { kind: 'tokenizer' } } },
    ...(tokenizer !== null && { tokenizer }),
  };
}

/** Returns the model's name, fingerprint and usage for formats whose metadata are strings. Other values become JSON. */
export function textMetadata(container: Omit<Container, 'tensors'>): Record<string, string> {
  const texts = Object.entries(usageMetadata(container)).map(([key, value]) => [
    key,
    typeof value === 'string' ? value : JSON.stringify(value),
  ]);
  return { model: container.model.name, fingerprint: container.fingerprint, ...Object.fromEntries(texts) };
}

/** Reverses `usageMetadata`. Returns null for any other metadata. */
export function usageFromMetadata(metadata: unknown): Usage | null {
  const { task, preparation, tokenizer: json } = (metadata ?? {}) as Partial<UsageMetadata>;
  const input = json === undefined ? {} : { input: { kind: 'text', tokens: { kind: 'tokenizer', json } } };
  return usageSchema.safeParse({ task, preparation: { ...(preparation as object), ...input } }).data ?? null;
}

function inputText({ model }: Pick<Container, 'model'>, input: Preparation['input']): string {
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  switch (input.kind) {
    case 'text':
      return `${inputShape[0]} token IDs, each below ${outputShape.at(-1)}`;
    case 'table':
      return (
        'columns in the order given in "preparation": numeric columns as (value - mean) / deviation, ' +
        'categorical columns one-hot encoded; if a column has maxDeviations, ' +
        'the result is clipped to plus or minus max(10, ceil(1.5 * maxDeviations))' +
        (input.columns.some(({ kind }) => kind === 'hashed') ? `; ${HASHED_ENCODING}` : '')
      );
    case 'numbers':
      return '(value - mean) / deviation, using the values in "preparation"';
    case 'images':
      return describeInput(inputShape);
  }
}
