import type { LayersModel } from '@tensorflow/tfjs-layers';
import { configError } from '../../src/support/errors.ts';

/** The methods that decide what a model, a layer, an activation or an initializer computes. */
const COMPUTING_METHODS = ['call', 'apply', 'build'];

interface Serializable {
  getClassName(): string;
}

/**
 * Throws CONFIG_INVALID if a part of a model overrides what its built-in class computes. Its JSON would name only that class,
 * so the peers would train another model.
 */
export function refuseOverriddenMethods(model: LayersModel): void {
  const parts: [name: string, part: unknown][] = [['the model', model]];
  for (const layer of model.layers) {
    parts.push([`layer ${layer.name}`, layer]);
    for (const [key, value] of Object.entries(layer)) parts.push([`the ${key} of layer ${layer.name}`, value]);
  }
  for (const [name, part] of parts) {
    if (!isSerializable(part)) continue;
    const method = overriddenMethod(part);
    if (method === undefined) continue;
    const problem = `${name} overrides the method ${method} of ${part.getClassName()}, and custom code in a model is not supported`;
    const hint = 'use only built-in layers, or train the model in your own loop with joinSwarm';
    throw configError('model', problem, hint);
  }
}

function isSerializable(value: unknown): value is Serializable {
  return typeof (value as Partial<Serializable> | null)?.getClassName === 'function';
}

/** It does not use the registry of TensorFlow.js, because a script may have another copy of that. */
function overriddenMethod(part: Serializable): string | undefined {
  const chain: object[] = [];
  for (let link: object | null = part; link !== null; link = Object.getPrototypeOf(link)) chain.push(link);
  const builtIn = chain.findLastIndex(
    (link) => (link.constructor as { className?: string }).className === part.getClassName(),
  );
  const below = chain.slice(0, Math.max(0, builtIn));
  return COMPUTING_METHODS.find((method) => below.some((link) => Object.hasOwn(link, method)));
}
