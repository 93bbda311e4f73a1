// The kernels of the engine. They need no compiler at install time, and give the same bits on every processor.
#include "portable.h"
#include "blockwise.c"
#include "dead-zone.c"
#include "elementwise.c"
#include "matrices.c"
#include "int16-matmul.c"
#include "unpruned.c"
#include "vectors.c"
