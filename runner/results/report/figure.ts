import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import { axisLabel, type Quantity, unitFor } from './quantity.ts';

export type Dash = 'solid' | 'dashed' | 'dotted';
/** SVG dash patterns, in pixels. */
export const dashes: Readonly<Record<Dash, string>> = { solid: '', dashed: '6 3', dotted: '1.5 3' };

export interface LegendItem {
  readonly label: string;
  readonly color: string;
  /** The line style. If omitted, the item is drawn as a filled square. */
  readonly dash?: Dash;
}

/** The definition of one plot. Values are in the base units of their quantities. */
export interface Figure {
  readonly title: string;
  /** The description for screen readers. */
  readonly description: string;
  readonly legend: readonly LegendItem[];
  readonly x: Quantity;
  readonly xDomain: readonly [number, number];
  /** Whether the x-axis is logarithmic, which helps if one curve ends much earlier than another. */
  readonly isLogarithmic?: boolean;
  /** The values to label on the x-axis. By default, they are round numbers. */
  readonly xTicks?: readonly number[];
  readonly isYLogarithmic?: boolean;
  /** Null for a bar chart, whose `yDomain` lists the row names. */
  readonly y: Quantity | null;
  readonly yDomain: readonly [number, number] | readonly string[];
  /** Whether to leave room on the right for labels next to the last values. */
  readonly labeled: boolean;
  /** Returns the marks to draw, or an empty list if nothing was measured. */
  readonly marks: (frame: Frame) => Plot.Markish[];
}

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** Every figure is rendered at two sizes: wide for desktops and print, narrow for phones. */
export const wide: Size = { width: 880, height: 340 };
export const narrow: Size = { width: 360, height: 300 };

/** Converts raw values to the coordinates of one rendered plot. */
export interface Frame {
  /** Converts a value to the unit of its axis. */
  readonly x: (value: number) => number;
  readonly y: (value: number) => number;
  /** Converts a y value to pixels from the top. */
  readonly top: (value: number) => number;
}

/** The height of one bar plus the gap below it, in pixels. */
const ROW_HEIGHT = 44;

const MARGIN = { top: 26, bottom: 40, left: 58 };
/** The right margin: room for a label, or else for half of the last tick label. */
const LABEL_ROOM = 72;
const END_ROOM = 22;
/** The mean width of a character in the name of a bar, in pixels. */
const CHARACTER_WIDTH = 6.5;
/** The space for each tick label, in pixels. */
const TICK_SPACING = { x: 74, y: 44 };

/** Renders a figure as SVG, or returns null if nothing was measured. */
export function renderFigure(figure: Figure, size: Size): string | null {
  const rows = figure.y === null;
  const { width } = size;
  const height = rows ? MARGIN.top + MARGIN.bottom + ROW_HEIGHT * figure.yDomain.length : size.height;
  const [xUnit] = unitFor(figure.x, figure.xDomain[1]);
  const yTop = rows ? 1 : (figure.yDomain[1] as number);
  const [yUnit] = figure.y === null ? [1] : unitFor(figure.y, yTop);
  const y = rows
    ? { type: 'band' as const, domain: figure.yDomain as readonly string[], label: null, padding: 0.25 }
    : {
        ...(figure.isYLogarithmic ? { type: 'log', tickFormat: ',~g' } : { type: 'linear', nice: true }),
        domain: (figure.yDomain as readonly [number, number]).map((value) => value / yUnit),
        label: axisLabel(figure.y!, yTop),
        labelArrow: 'none' as const,
        grid: true,
        tickSpacing: TICK_SPACING.y,
      };
  const scale = rows ? null : Plot.scale({ y: { ...y, range: [height - MARGIN.bottom, MARGIN.top] } as never });
  const marks = figure.marks({
    x: (value) => value / xUnit,
    y: (value) => value / yUnit,
    top: (value) => scale?.apply(value / yUnit) ?? 0,
  });
  if (marks.length === 0) return null;
  const { document } = parseHTML('<!doctype html><html><body></body></html>');
  const svg = Plot.plot({
    document: document as never,
    width,
    height,
    marginTop: MARGIN.top,
    marginBottom: MARGIN.bottom,
    marginLeft: Math.max(
      MARGIN.left,
      ...(rows ? figure.yDomain.map((name) => CHARACTER_WIDTH * (2 + String(name).length)) : []),
    ),
    marginRight: figure.labeled ? LABEL_ROOM : END_ROOM,
    className: 'chart',
    ariaLabel: figure.title,
    ariaDescription: figure.description,
    x: {
      ...(figure.isLogarithmic ? { type: 'log', tickFormat: ',~g' } : { type: 'linear' }),
      domain: figure.xDomain.map((value) => value / xUnit),
      label: axisLabel(figure.x, figure.xDomain[1]),
      labelArrow: 'none',
      labelAnchor: 'center',
      grid: rows,
      nice: !figure.labeled && figure.xTicks === undefined,
      ...(figure.xTicks && {
        ticks: figure.xTicks.map((value) => value / xUnit),
        tickFormat: (value: number) => `${value}`,
      }),
      tickSpacing: TICK_SPACING.x,
    },
    y: y as never,
    marks,
  });
  return svg.outerHTML;
}
