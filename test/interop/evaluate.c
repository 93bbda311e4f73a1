/*
 * Evaluates an exported model without any Murmuration code. It reads safetensors and IDX files and uses plain loops.
 *
 *     evaluate model.safetensors t10k-images-idx3-ubyte t10k-labels-idx1-ubyte
 *
 * Supports models like LeNet-300-100 and LeNet-5: convolutions without padding or activation, each followed by 2 x 2 max
 * pooling; then dense layers with ReLU, the last without. Prints the accuracy.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct {
  int rank, shape[4];
  const float *entries;
} Tensor;

static char *header;
static char *data;

static void fail(const char *what) {
  fprintf(stderr, "evaluate: %s\n", what);
  exit(1);
}

static char *read_file(const char *path, size_t *length) {
  FILE *file = fopen(path, "rb");
  if (!file) fail(path);
  fseek(file, 0, SEEK_END);
  *length = (size_t)ftell(file);
  rewind(file);
  char *bytes = malloc(*length + 1);
  if (!bytes || fread(bytes, 1, *length, file) != *length) fail(path);
  bytes[*length] = 0;
  fclose(file);
  return bytes;
}

static uint32_t big_endian(const char *at) {
  const uint8_t *bytes = (const uint8_t *)at;
  return (uint32_t)bytes[0] << 24 | (uint32_t)bytes[1] << 16 | (uint32_t)bytes[2] << 8 | bytes[3];
}

/* Finds `kind`_`number`/`part` in the header; returns false if the model has no such tensor. */
static int find(const char *kind, int number, const char *part, Tensor *tensor) {
  char key[64];
  snprintf(key, sizeof key, "\"%s_%d/%s\":", kind, number, part);
  char *at = strstr(header, key);
  if (!at) return 0;
  at = strstr(at, "\"shape\":[") + strlen("\"shape\":[");
  for (tensor->rank = 0; tensor->rank < 4;) {
    tensor->shape[tensor->rank++] = (int)strtol(at, &at, 10);
    if (*at++ == ']') break;
  }
  at = strstr(at, "\"data_offsets\":[") + strlen("\"data_offsets\":[");
  tensor->entries = (const float *)(data + strtol(at, NULL, 10));
  return 1;
}

/* Convolution and 2 x 2 max pooling, from [side, side, channels] to [side', side', filters]. */
static float *convolve(const float *image, int *side, Tensor kernel, Tensor bias) {
  int size = kernel.shape[0], channels = kernel.shape[2], filters = kernel.shape[3];
  int pooled = (*side - size + 1) / 2;
  float *output = malloc(sizeof(float) * pooled * pooled * filters);
  for (int y = 0; y < 2 * pooled; y++)
    for (int x = 0; x < 2 * pooled; x++)
      for (int f = 0; f < filters; f++) {
        float sum = bias.entries[f];
        for (int i = 0; i < size; i++)
          for (int j = 0; j < size; j++)
            for (int c = 0; c < channels; c++)
              sum += image[((y + i) * *side + x + j) * channels + c] *
                     kernel.entries[((i * size + j) * channels + c) * filters + f];
        float *largest = &output[((y / 2) * pooled + x / 2) * filters + f];
        if ((y % 2 == 0 && x % 2 == 0) || sum > *largest) *largest = sum;
      }
  *side = pooled;
  return output;
}

static float *multiply(const float *input, Tensor kernel, Tensor bias, int is_last) {
  int inputs = kernel.shape[0], units = kernel.shape[1];
  float *output = malloc(sizeof(float) * units);
  memcpy(output, bias.entries, sizeof(float) * units);
  for (int i = 0; i < inputs; i++)
    for (int j = 0; j < units; j++) output[j] += input[i] * kernel.entries[i * units + j];
  for (int j = 0; j < units && !is_last; j++)
    if (output[j] < 0) output[j] = 0;
  return output;
}

static int classify(const uint8_t *pixels, int side) {
  Tensor kernel, bias, next;
  float *values = malloc(sizeof(float) * side * side);
  for (int i = 0; i < side * side; i++) values[i] = pixels[i] / 255.0f;
  for (int n = 1; find("conv2d", n, "kernel", &kernel) && find("conv2d", n, "bias", &bias); n++) {
    float *output = convolve(values, &side, kernel, bias);
    free(values);
    values = output;
  }
  int classes = 0;
  for (int n = 1; find("dense", n, "kernel", &kernel) && find("dense", n, "bias", &bias); n++) {
    float *output = multiply(values, kernel, bias, !find("dense", n + 1, "kernel", &next));
    free(values);
    values = output;
    classes = kernel.shape[1];
  }
  int largest = 0;
  for (int j = 1; j < classes; j++)
    if (values[j] > values[largest]) largest = j;
  free(values);
  return largest;
}

int main(int count, char **arguments) {
  if (count != 4) fail("give a safetensors file, images and labels");
  size_t model_length, images_length, labels_length;
  char *model = read_file(arguments[1], &model_length);
  char *images = read_file(arguments[2], &images_length);
  char *labels = read_file(arguments[3], &labels_length);
  uint64_t header_length;
  memcpy(&header_length, model, 8);
  header = calloc(header_length + 1, 1);
  memcpy(header, model + 8, header_length);
  data = model + 8 + header_length;

  int samples = (int)big_endian(images + 4), side = (int)big_endian(images + 8), correct = 0;
  for (int i = 0; i < samples; i++)
    correct += classify((const uint8_t *)images + 16 + (size_t)i * side * side, side) == labels[8 + i];
  printf("%.6f\n", (double)correct / samples);
  return 0;
}
