//go:build !purego

#include "textflag.h"

// A sequence is: token | [more length] | literals | distance uint16 | [more length]. The high half of the token counts
// the literals, the low half the bytes of the match beyond four. After a 15, bytes are added up to one that is not 255.

// Copies take 16 or 32 bytes at a time and so run past what they are to copy. A sequence begins, and a long copy ends,
// at least MARGIN bytes before the end of both buffers. A short sequence reads 18 bytes and writes 14+32 at most.
#define MARGIN 48

#define IN       SI  // address of the sequence; it moves when the whole sequence is done
#define OUT      DI  // index in dst of what it gives; likewise
#define DST      R8
#define LAST_OUT R9  // may be negative
#define LAST_IN  R10
#define NEXT     R11 // address of the next byte to read
#define TO       CX  // the number of literals, then the index in dst behind them
#define FROM     BX  // index in dst of the match
#define DISTANCE DX
#define LENGTH   AX  // of the match

#define COPY32(from, to) \
	MOVOU 0 from, X0  \
	MOVOU 16 from, X1 \
	MOVOU X0, 0 to    \
	MOVOU X1, 16 to

// func decodeLZ4Front(dst, src []byte) (written, read int)
TEXT ·decodeLZ4Front(SB), NOSPLIT, $0-64
	MOVQ dst_base+0(FP), DST
	MOVQ dst_len+8(FP), LAST_OUT
	SUBQ $MARGIN, LAST_OUT
	MOVQ src_base+24(FP), NEXT
	MOVQ src_len+32(FP), LAST_IN
	LEAQ -MARGIN(NEXT)(LAST_IN*1), LAST_IN
	XORL OUT, OUT
	JMP  advance

	PCALIGN $64
sequence:
	MOVBLZX (IN), LENGTH
	MOVL    LENGTH, TO
	SHRL    $4, TO
	ANDL    $15, LENGTH
	CMPL    TO, $15
	JEQ     longLiterals
	MOVOU   1(IN), X0
	MOVOU   X0, (DST)(OUT*1)
	LEAQ    3(IN)(TO*1), NEXT
	ADDQ    OUT, TO

match:
	MOVWLZX -2(NEXT), DISTANCE
	MOVQ    TO, FROM
	SUBQ    DISTANCE, FROM
	JB      done
	ADDL    $4, LENGTH
	CMPL    LENGTH, $19
	JEQ     longMatch
	CMPL    DISTANCE, LENGTH
	JB      anyMatch
	MOVOU   (DST)(FROM*1), X0
	MOVWLZX 16(DST)(FROM*1), R12
	MOVOU   X0, (DST)(TO*1)
	MOVW    R12, 16(DST)(TO*1)

copied:
	LEAQ (TO)(LENGTH*1), OUT

advance:
	MOVQ NEXT, IN
	CMPQ OUT, LAST_OUT
	JGT  done
	CMPQ IN, LAST_IN
	JLE  sequence

done:
	SUBQ src_base+24(FP), IN
	MOVQ OUT, written+48(FP)
	MOVQ IN, read+56(FP)
	RET

longMatch:
	MOVBLZX (NEXT), R12
	INCQ    NEXT
	ADDQ    R12, LENGTH
	CMPQ    LENGTH, $32
	JA      longerMatch
	CMPL    DISTANCE, LENGTH
	JB      anyMatch
	COPY32((DST)(FROM*1), (DST)(TO*1))
	JMP     copied

longerMatch:
	CMPQ NEXT, LAST_IN
	JGT  done
	CMPL R12, $255
	JEQ  longMatch

anyMatch:
	TESTL DISTANCE, DISTANCE
	JEQ   done
	LEAQ  (TO)(LENGTH*1), R12
	CMPQ  R12, LAST_OUT
	JGT   done
	MOVQ  R12, OUT
	ADDQ  DST, FROM // both are addresses from here on
	ADDQ  DST, TO

	// A match that is longer than its distance repeats itself. A round copies what is there, which doubles it.
round:
	CMPQ    DISTANCE, LENGTH
	CMOVQHI LENGTH, DISTANCE
	XORL    R12, R12

copyMatch:
	COPY32((FROM)(R12*1), (TO)(R12*1))
	ADDQ $32, R12
	CMPQ R12, DISTANCE
	JB   copyMatch
	SUBQ DISTANCE, LENGTH
	JEQ  advance
	ADDQ DISTANCE, TO
	ADDQ DISTANCE, DISTANCE
	JMP  round

longLiterals:
	LEAQ 1(IN), NEXT

longerLiterals:
	MOVBLZX (NEXT), R12
	INCQ    NEXT
	ADDQ    R12, TO
	LEAQ    (NEXT)(TO*1), R13
	CMPQ    R13, LAST_IN
	JGT     done
	CMPL    R12, $255
	JEQ     longerLiterals
	ADDQ    OUT, TO
	CMPQ    TO, LAST_OUT
	JGT     done
	MOVQ    OUT, R12

copyLiterals:
	COPY32((NEXT), (DST)(R12*1))
	ADDQ $32, NEXT
	ADDQ $32, R12
	CMPQ R12, TO
	JB   copyLiterals
	LEAQ 2(R13), NEXT
	JMP  match
