import { describeInput } from '../../data/input-scaling.ts';
import type { Preparation } from '../../data/preparation.ts';
import { usageOf } from '../../inference/usage-of.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { TaskName } from '../../tasks/task.ts';
import type { Container } from '../mur/container.ts';

/** What an exported network says beside its weights, for whoever feeds it elsewhere. */
export interface UsageMetadata {
  /** Its inputs, in words. */
  readonly input: string;
  readonly task: TaskName;
  /** What its outputs are called, in their order; left out where a token is all that they stand for. */
  readonly classes?: readonly string[];
  /** How inputs are made, in numbers and names; a `tokenizer.json` stands beside it. */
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
      tokenizer === null ? preparation : { ...preparation, input: { kind: 'text', tokens: { kind: 'tokenizer' } } },
    ...(tokenizer !== null && { tokenizer }),
  };
}

function inputText({ model }: Pick<Container, 'model'>, input: Preparation['input']): string {
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  switch (input.kind) {
    case 'text':
      return `numbers of ${inputShape[0]} tokens, each below ${outputShape.at(-1)}`;
    case 'table':
      return 'columns in the order of the preparation: (value - mean) / deviation of a number, 1 for the category that a cell has, else 0; where a column has maxDeviations, the result is clipped to plus or minus max(10, ceil(1.5 * maxDeviations))';
    case 'numbers':
      return '(value - mean) / deviation, as the preparation has them';
    case 'pictures':
      return describeInput(inputShape);
  }
}
