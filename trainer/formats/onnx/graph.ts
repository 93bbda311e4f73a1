import type { MessageInitShape } from '@bufbuild/protobuf';
import { configError } from '../../../src/support/errors.ts';
import {
  type AttributeProtoSchema,
  AttributeProto_AttributeType as AttributeType,
  type FunctionProtoSchema,
  type ModelProtoSchema,
  type NodeProtoSchema,
  type TensorProtoSchema,
  type ValueInfoProtoSchema,
} from './schema/onnx_pb.ts';
import { type ElementType, type Numbers, type NumberType, rawData, typeCode } from './tensor-data.ts';

/** The version of each operator set. 21 is the first with 4-bit integers. `local` has the file's own functions. */
const OPSET_VERSIONS = { '': 21, 'ai.onnx.ml': 2, local: 1 };
/** Protobuf parsers refuse 2 GiB. This leaves 128 MiB for the nodes and the metadata. */
const MAX_TENSOR_BYTES = 2 ** 31 - 2 ** 27;

/** The name of a tensor in the graph. */
export type Value = string;
/** A dimension is a length, or the name of a length that the caller chooses. */
export type Dimensions = readonly (number | string)[];
export const BATCH = 'batch';

type Domain = keyof typeof OPSET_VERSIONS;
type Tensor = MessageInitShape<typeof TensorProtoSchema>;
type ValueInfo = MessageInitShape<typeof ValueInfoProtoSchema>;

/** A plain number is an integer. A list must not be empty. */
type Attribute =
  | number
  | string
  | readonly number[]
  | readonly string[]
  | { readonly float: number }
  | { readonly type: NumberType; readonly values: readonly number[] };
type Attributes = Readonly<Record<string, Attribute>>;

/** Nodes that a file stores once, however often it calls them. They cannot use initializers. */
export interface GraphFunction {
  readonly name: string;
  readonly parameters: readonly string[];
  build(body: Graph, ...parameters: Value[]): Value;
}

/** Builds an ONNX graph. Nodes must be added in topological order. */
export class Graph {
  readonly #nodes: MessageInitShape<typeof NodeProtoSchema>[] = [];
  readonly #initializers: Tensor[] = [];
  readonly #inputs: ValueInfo[] = [];
  readonly #outputs: ValueInfo[] = [];
  readonly #functions = new Map<string, MessageInitShape<typeof FunctionProtoSchema>>();
  readonly #names: Set<string>;
  readonly #constants = new Map<string, Value>();
  #temporaries = 0;
  #tensorBytes = 0;

  /** @param reserved Names that no input or node may take. */
  constructor(reserved: readonly string[]) {
    this.#names = new Set(['', ...reserved]);
  }

  /** Declares an input. If its name is taken, underscores are appended. */
  input(name: string, type: ElementType, shape: Dimensions): Value {
    const value = this.#claim(name);
    this.#inputs.push(valueInfo(value, type, shape));
    return value;
  }

  output(name: string, value: Value, type: ElementType, shape: Dimensions): void {
    this.#nodes.push({ opType: 'Identity', input: [value], output: [name] });
    this.#outputs.push(valueInfo(name, type, shape));
  }

  /** Adds a named tensor. Throws CONFIG_INVALID if the file would be too large. */
  initializer(name: string, type: NumberType, values: Numbers, shape: readonly number[] = [values.length]): Value {
    const tensor = tensorOf(type, values, shape);
    this.#tensorBytes += tensor.rawData.length;
    if (this.#tensorBytes > MAX_TENSOR_BYTES) {
      const problem = 'the model does not fit into the 2 GiB of an ONNX file';
      throw configError('--to onnx', problem, 'compress it with murmur shrink first, or use --to safetensors');
    }
    const value = this.#claim(name);
    this.#initializers.push({ name: value, ...tensor });
    return value;
  }

  /** Returns a small vector, or a scalar for a plain number. Equal constants are stored once. */
  constant(type: NumberType, values: number | readonly number[]): Value {
    const isScalar = typeof values === 'number';
    const [entries, shape] = isScalar ? [[values], []] : [values, [values.length]];
    const key = `${type} [${shape}] ${entries}`;
    const value = this.#constants.get(key) ?? this.initializer(this.#temporaryName(), type, entries, shape);
    this.#constants.set(key, value);
    return value;
  }

  strings(texts: readonly string[]): Value {
    const name = this.#claim(this.#temporaryName());
    const stringData = texts.map((text) => Buffer.from(text));
    this.#initializers.push({ name, dataType: typeCode('STRING'), dims: [BigInt(texts.length)], stringData });
    return name;
  }

  /** Adds an operator with one output. Its last inputs may be undefined if they are optional. */
  op(opType: string, inputs: readonly (Value | undefined)[], attributes: Attributes = {}, domain: Domain = ''): Value {
    const output = this.#claim(this.#temporaryName());
    this.#nodes.push({
      opType,
      ...(domain !== '' && { domain }),
      input: inputs.filter((input) => input !== undefined),
      output: [output],
      attribute: Object.entries(attributes).map(([name, value]) => ({ name, ...attributeOf(value) })),
    });
    return output;
  }

  call({ name, parameters, build }: GraphFunction, inputs: readonly Value[]): Value {
    if (!this.#functions.has(name)) {
      const body = new Graph(parameters);
      const output = [build(body, ...parameters)];
      const signature = { domain: 'local', name, input: [...parameters], output };
      this.#functions.set(name, { ...signature, node: body.#nodes, opsetImport: body.#opsets() });
    }
    return this.op(name, inputs, {}, 'local');
  }

  cast(value: Value, type: ElementType): Value {
    return this.op('Cast', [value], { to: typeCode(type) });
  }

  /** A length of 0 keeps that dimension, and one of -1 is inferred. */
  reshape(value: Value, shape: readonly number[]): Value {
    return this.op('Reshape', [value, this.constant('INT64', shape)]);
  }

  transpose(value: Value, perm: readonly number[]): Value {
    return this.op('Transpose', [value], { perm });
  }

  /** Returns a tensor of the given shape whose entries are all `value`. */
  filled(type: NumberType, value: number, shape: Value): Value {
    return this.op('ConstantOfShape', [shape], { value: { type, values: [value] } });
  }

  uses(opType: string): boolean {
    return this.#nodes.some((node) => node.opType === opType);
  }

  /** Returns the fields of a model that describe the graph. */
  toModelFields(name: string): Pick<MessageInitShape<typeof ModelProtoSchema>, 'opsetImport' | 'graph' | 'functions'> {
    return {
      opsetImport: this.#opsets(),
      graph: { name, node: this.#nodes, initializer: this.#initializers, input: this.#inputs, output: this.#outputs },
      functions: [...this.#functions.values()],
    };
  }

  #opsets(): { domain: string; version: bigint }[] {
    const domains = new Set(this.#nodes.map(({ domain = '' }) => domain as Domain));
    return [...domains].map((domain) => ({ domain, version: BigInt(OPSET_VERSIONS[domain]) }));
  }

  /** These names are short, because the nodes are a noticeable part of a small quantized model. */
  #temporaryName(): string {
    return `_${this.#temporaries++}`;
  }

  #claim(wanted: string): Value {
    let name = wanted;
    while (this.#names.has(name)) name += '_';
    this.#names.add(name);
    return name;
  }
}

function tensorOf(type: NumberType, values: Numbers, shape: readonly number[]) {
  return { dataType: typeCode(type), dims: shape.map(BigInt), rawData: rawData(type, values) };
}

function valueInfo(name: string, type: ElementType, shape: Dimensions): ValueInfo {
  const dim = shape.map((length) => ({
    value:
      typeof length === 'string'
        ? ({ case: 'dimParam', value: length } as const)
        : ({ case: 'dimValue', value: BigInt(length) } as const),
  }));
  return { name, type: { value: { case: 'tensorType', value: { elemType: typeCode(type), shape: { dim } } } } };
}

function attributeOf(value: Attribute): MessageInitShape<typeof AttributeProtoSchema> {
  if (typeof value === 'number') return { type: AttributeType.INT, i: BigInt(value) };
  if (typeof value === 'string') return { type: AttributeType.STRING, s: Buffer.from(value) };
  if ('float' in value) return { type: AttributeType.FLOAT, f: value.float };
  if ('type' in value) {
    return { type: AttributeType.TENSOR, t: tensorOf(value.type, value.values, [value.values.length]) };
  }
  if (value.every((entry) => typeof entry === 'number')) return { type: AttributeType.INTS, ints: value.map(BigInt) };
  return { type: AttributeType.STRINGS, strings: value.map((text) => Buffer.from(text)) };
}
