import { always, type Conversion } from './conversion.ts';

export const add = elementwise('Add');
export const multiply = elementwise('Mul');

export const concatenate: Conversion = {
  channels: 'either',
  takesPrefix: always,
  convert: (inputs, { graph, hasChannelsFirst }) => graph.op('Concat', inputs, { axis: hasChannelsFirst ? 1 : -1 }),
};

function elementwise(operator: string): Conversion {
  return {
    channels: 'either',
    takesPrefix: always,
    convert: (inputs, { graph }) => inputs.reduce((merged, input) => graph.op(operator, [merged, input])),
  };
}
