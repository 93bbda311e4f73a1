import { formatBytes, formatCount, formatPercent, formatSeconds } from '../../src/support/format.ts';
import type { CompressionComparison } from './compression.ts';

/** Formats a compression comparison. The first row is the header. */
export function compressionTable({ unpruned, unprunedLoss, methods, diverged }: CompressionComparison) {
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
