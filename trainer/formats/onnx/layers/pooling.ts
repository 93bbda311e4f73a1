import type { Conversion } from './conversion.ts';
import { windowAttributes } from './windows.ts';

export const maxPooling = pooling('MaxPool');
export const averagePooling = pooling('AveragePool');
export const globalMaxPooling = globalPooling('GlobalMaxPool');
export const globalAveragePooling = globalPooling('GlobalAveragePool');

function pooling(operator: string): Conversion {
  return {
    channels: 'first',
    convert: ([x], call) => call.graph.op(operator, [x], windowAttributes(call.config['pool_size'] as number[], call)),
  };
}

/** Pools images or sequences. */
function globalPooling(operator: string): Conversion {
  return { channels: 'first', convert: ([x], { graph }) => graph.op('Flatten', [graph.op(operator, [x])]) };
}
