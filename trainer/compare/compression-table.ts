import { formatBytes, formatCount, formatPercent, formatSeconds } from '../../src/support/format.ts';
import type { CompressionComparison } from './compression.ts';

/** A compression comparison as formatted text, for a terminal or a page. */
export interface CompressionTable {
  readonly caption: string;
  /** The first row is the header. */
  readonly rows: readonly (readonly string[])[];
  readonly notes: readonly string[];
}

export function compressionTable({
  unpruned,
  unprunedLoss,
  methods,
  diverged,
}: CompressionComparison): CompressionTable {
  const sources = methods.flatMap(({ name, published }) =>
    published ? `Published for ${name}: ${published.source}.` : [],
  );
  const rows = methods.map(({ name, bytes, ratio, accuracy, loss, multiplyAdds, seconds, published }) => [
    name,
    formatBytes(bytes),
    ratio.toFixed(1),
    formatPercent(accuracy),
    loss?.toFixed(3) ?? '',
    formatCount(multiplyAdds),
    formatSeconds(seconds),
    published === null ? '' : `${published.ratio}, ${formatPercent(published.accuracy)}`,
  ]);
  return {
    caption: `Uncompressed model: accuracy ${formatPercent(unpruned)}, loss ${unprunedLoss?.toFixed(3)}.`,
    rows: [['method', 'file', 'ratio', 'accuracy', 'loss', 'multiply-adds', 'time', 'published'], ...rows],
    notes: [
      ...diverged.map((name) => `Training diverged with ${name}: try a lower training.learningRate.`),
      ...sources,
    ],
  };
}
