import type { TensorSpec } from '../sum/tensor-layout.ts';
import { type Random, seededRandom } from '../support/random.ts';
import type { MethodDefinition, StatefulContext, StatefulDefinition, TensorContext } from './definitions.ts';
import type { MethodCode } from './method-code.ts';
import { type GivenParameters, parameterValues } from './parameters.ts';

/** What a run gives a pruner or quantizer. */
export interface MethodSettings extends GivenParameters {
  readonly seed?: number | undefined;
  readonly code?: MethodCode | undefined;
}

/** The prototype of `context.parameters`. A misspelled name would otherwise turn into NaN. */
const undeclared = new Proxy(
  {},
  {
    get(target, name, parameters) {
      if (typeof name === 'symbol' || name in target || name === 'toJSON') return Reflect.get(target, name);
      throw new ReferenceError(`${name} is not among the parameters { ${Object.keys(parameters).join(', ')} }`);
    },
  },
);

/** @param random Defaults to a generator that is the same on all peers. */
export function tensorContext(
  method: MethodDefinition,
  settings: MethodSettings,
  { name, shape }: TensorSpec,
  random: Random = seededRandom(settings.seed ?? 0).fork(method.name),
): TensorContext {
  const parameters = Object.setPrototypeOf(parameterValues(settings, method.parameters), undeclared);
  return { name, shape, parameters, random: random.fork(name) };
}

export function withState<State>(
  method: StatefulDefinition<string, State>,
  size: number,
  context: TensorContext,
): StatefulContext<string, State> {
  return { ...context, state: method.createState?.(size, context) as State };
}
