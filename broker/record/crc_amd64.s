//go:build !purego

#include "textflag.h"

// FOLD multiplies 16 bytes so that they count as if they stood a stride later, and adds those that do stand there.
#define FOLD(at, sum) \
	VPCLMULQDQ $0x00, X4, sum, X5  \
	VPCLMULQDQ $0x11, X4, sum, sum \
	VPXOR      at(SI), X5, X5      \
	VPXOR      X5, sum, sum

#define STEP(at) \
	CRC32Q at(SI), AX \
	CRC32Q (at+8)(SI), AX

#define FINISH(sum) \
	VMOVQ   sum, BX     \
	CRC32Q  BX, AX      \
	VPEXTRQ $1, sum, BX \
	CRC32Q  BX, AX

// The first half of a stride goes through the CRC32 instruction. Its remainder is added to the first bytes of the
// second half, which is folded into X0 to X3. These end as 64 bytes with the same remainder as all of data.
//
// func crcOfStrides(data []byte, crc uint32) uint32
TEXT ·crcOfStrides(SB), NOSPLIT, $0-36
	MOVQ data_base+0(FP), SI
	MOVQ data_len+8(FP), DI
	ADDQ SI, DI

	// x^(1024+32) and x^(1024-32) modulo Castagnoli's polynomial, with their 33 bits reversed. A stride has 1024 bits.
	MOVQ    $0x6992cea2, AX
	VMOVQ   AX, X4
	MOVQ    $0xd3b6092, AX
	VPINSRQ $1, AX, X4, X4
	VPXOR   X0, X0, X0
	VPXOR   X1, X1, X1
	VPXOR   X2, X2, X2
	VPXOR   X3, X3, X3
	MOVL    crc+24(FP), AX
	NOTL    AX

	PCALIGN $32
stride:
	STEP(0)
	FOLD(64, X0)
	STEP(16)
	FOLD(80, X1)
	STEP(32)
	FOLD(96, X2)
	STEP(48)
	FOLD(112, X3)
	VMOVD AX, X5
	VPXOR X5, X0, X0
	XORL  AX, AX
	ADDQ  $128, SI
	CMPQ  SI, DI
	JB    stride

	FINISH(X0)
	FINISH(X1)
	FINISH(X2)
	FINISH(X3)
	NOTL AX
	MOVL AX, ret+32(FP)
	RET
