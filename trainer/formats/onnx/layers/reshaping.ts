import type { Conversion } from './conversion.ts';

export const reshape: Conversion = {
  convert: ([x], { graph, outputShape }) => graph.reshape(x!, [0, ...outputShape]),
};

export const zeroPadding: Conversion = {
  channels: 'first',
  convert([x], { graph, config }) {
    const [[top, bottom], [left, right]] = config['padding'] as [[number, number], [number, number]];
    return graph.op('Pad', [x, graph.constant('INT64', [0, 0, top, left, 0, 0, bottom, right])]);
  },
};
