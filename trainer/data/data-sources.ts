import { configError } from '../../src/support/errors.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import { arrays } from './arrays/arrays.ts';
import { cifar10 } from './builtin/cifar10.ts';
import { cifar100 } from './builtin/cifar100.ts';
import { digits } from './builtin/digits.ts';
import { idx } from './builtin/idx-dataset.ts';
import { mnist } from './builtin/mnist.ts';
import { type DataOptions, type DataSource, optionNames } from './data-source.ts';
import { images } from './images/images.ts';
import { table } from './tables/table.ts';
import { text } from './text/text.ts';

const members = [
  ['digits', digits],
  ['mnist', mnist],
  ['cifar10', cifar10],
  ['cifar100', cifar100],
  ['idx', idx],
  ['images', images],
  ['text', text],
  ['table', table],
  ['arrays', arrays],
] as const;

/** All data sources, keyed by `data.kind`. */
export const dataSources = new Map<string, DataSource>(members);
export type DataSourceName = (typeof members)[number][0];

/** Throws CONFIG_INVALID. */
export function dataSourceOf(kind: string): DataSource {
  return lookUpRegistered(dataSources, kind, 'data.kind');
}

/** Throws CONFIG_INVALID if the manifest's `data` section sets an option that its source does not support. */
export function requireKnownOptions({ kind, ...data }: { readonly kind: string } & DataOptions): void {
  const { options = [] } = dataSourceOf(kind);
  for (const option of optionNames) {
    if (data[option] === undefined || options.includes(option)) continue;
    const kinds = [...dataSources.values()]
      .filter((source) => source.options?.includes(option))
      .map(({ name }) => name);
    throw configError(
      `data.${option}`,
      `this option is not supported when data.kind is ${kind}`,
      kinds.length > 0 ? `remove it, or set data.kind to ${kinds.join(' or ')}` : 'remove it',
    );
  }
}
