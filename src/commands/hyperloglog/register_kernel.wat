;; Loops over the 16,384 registers of a HyperLogLog, 16 at a time. At `registers` each takes a byte,
;; and at `packed` 6 bits. Four bytes after the packed registers must be readable.
(module
  (import "own" "memory" (memory 1))

  ;; Raises each of `registers` to its value in `packed`.
  (func (export "merge") (param $registers i32) (param $packed i32)
    (local $end i32) (local $bits v128)
    (local $order v128) (local $factors v128) (local $first v128) (local $second v128)
    ;; V8 would build a constant inside the loop again in each iteration.
    (local.set $order (v128.const i8x16 0 1 1 2 3 4 4 5 6 7 7 8 9 10 10 11))
    (local.set $factors (v128.const i16x8 16 1 16 1 16 1 16 1))
    (local.set $first (i16x8.splat (i32.const 0x003f)))
    (local.set $second (i16x8.splat (i32.const 0x3f00)))
    (local.set $end (i32.add (local.get $registers) (i32.const 16384)))
    (loop $next
      ;; Each lane of 16 bits gets the two bytes that hold two registers. The multiplication moves
      ;; these to its upper 12 bits.
      (local.set $bits (i16x8.mul (local.get $factors)
        (i8x16.swizzle (v128.load (local.get $packed)) (local.get $order))))
      (v128.store (local.get $registers)
        (i8x16.max_u (v128.load (local.get $registers))
          (v128.or
            (v128.and (i16x8.shr_u (local.get $bits) (i32.const 4)) (local.get $first))
            (v128.and (i16x8.shr_u (local.get $bits) (i32.const 2)) (local.get $second)))))
      (local.set $packed (i32.add (local.get $packed) (i32.const 12)))
      (br_if $next (i32.lt_u
        (local.tee $registers (i32.add (local.get $registers) (i32.const 16))) (local.get $end)))))

  ;; Writes `registers` to `packed`. Returns the range of bytes that changed, as start << 16 | end.
  (func (export "pack") (param $registers i32) (param $packed i32) (result i32)
    (local $offset i32) (local $at i32) (local $start i32) (local $end i32) (local $bits v128)
    (local $sixBits v128) (local $factors v128) (local $order v128)
    (local.set $sixBits (i16x8.splat (i32.const 63)))
    (local.set $factors (v128.const i16x8 1 4096 1 4096 1 4096 1 4096))
    (local.set $order (v128.const i8x16 0 1 2 4 5 6 8 9 10 12 13 14 -1 -1 -1 -1))
    (loop $next
      (local.set $bits (v128.load (local.get $registers)))
      (local.set $bits (v128.bitselect (local.get $bits) (i16x8.shr_u (local.get $bits) (i32.const 2))
        (local.get $sixBits)))
      (local.set $bits (i8x16.swizzle
        (i32x4.dot_i16x8_s (local.get $bits) (local.get $factors)) (local.get $order)))
      (local.set $at (i32.add (local.get $packed) (local.get $offset)))
      (if (i32.and (i8x16.bitmask (i8x16.ne (local.get $bits) (v128.load (local.get $at))))
          (i32.const 0xfff))
        (then
          (v128.store64_lane 0 (local.get $at) (local.get $bits))
          (v128.store32_lane offset=8 2 (local.get $at) (local.get $bits))
          (if (i32.eqz (local.get $end)) (then (local.set $start (local.get $offset))))
          (local.set $end (i32.add (local.get $offset) (i32.const 12)))))
      (local.set $registers (i32.add (local.get $registers) (i32.const 16)))
      (br_if $next (i32.lt_u
        (local.tee $offset (i32.add (local.get $offset) (i32.const 12))) (i32.const 12288))))
    (i32.or (i32.shl (local.get $start) (i32.const 16)) (local.get $end)))

  ;; Counts the registers that equal `value`.
  (func (export "count") (param $registers i32) (param $value i32) (result i32)
    (local $end i32) (local $values v128) (local $sums v128)
    (local.set $end (i32.add (local.get $registers) (i32.const 16384)))
    (local.set $values (i8x16.splat (local.get $value)))
    (loop $next
      ;; A match is -1.
      (local.set $sums (i16x8.sub (local.get $sums) (i16x8.extadd_pairwise_i8x16_s
        (i8x16.add
          (i8x16.add
            (i8x16.eq (local.get $values) (v128.load (local.get $registers)))
            (i8x16.eq (local.get $values) (v128.load offset=16 (local.get $registers))))
          (i8x16.add
            (i8x16.eq (local.get $values) (v128.load offset=32 (local.get $registers)))
            (i8x16.eq (local.get $values) (v128.load offset=48 (local.get $registers))))))))
      (br_if $next (i32.lt_u
        (local.tee $registers (i32.add (local.get $registers) (i32.const 64))) (local.get $end))))
    (local.set $sums (i32x4.extadd_pairwise_i16x8_s (local.get $sums)))
    (i32.add
      (i32.add (i32x4.extract_lane 0 (local.get $sums)) (i32x4.extract_lane 1 (local.get $sums)))
      (i32.add (i32x4.extract_lane 2 (local.get $sums)) (i32x4.extract_lane 3 (local.get $sums))))))
