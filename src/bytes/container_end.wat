;; Counts the brackets of a JSON text that are outside of strings, 64 bytes at a time, with a bit for each byte
;; (Langdale and Lemire, 2019). The text comes in windows at address 0, and the state carries over between them.
(module
  (memory (export "memory") 1 1)
  (global $depth (mut i64) (i64.const 0))
  ;; All ones inside a string.
  (global $inString (mut i64) (i64.const 0))
  ;; 1 if the first byte of the next block is escaped.
  (global $escapesNext (mut i64) (i64.const 0))

  (func (export "start") (param $depth i32)
    (global.set $depth (i64.extend_i32_u (local.get $depth)))
    (global.set $inString (i64.const 0))
    (global.set $escapesNext (i64.const 0)))

  ;; Returns the offset of the first quote that is not escaped. Without one, it returns the length, plus 1 if
  ;; the next window's first byte is escaped. A block of zeros must follow the window.
  (func (export "findQuote") (param $length i32) (result i32)
    (local $at i32) (local $bytes v128) (local $found i32)
    (loop $groups
      (local.set $bytes (v128.load (local.get $at)))
      (local.set $found (i8x16.bitmask (v128.or
        (i8x16.eq (local.get $bytes) (i8x16.splat (i32.const 34)))
        (i8x16.eq (local.get $bytes) (i8x16.splat (i32.const 92))))))
      (if (i32.eqz (local.get $found))
        (then
          (local.set $at (i32.add (local.get $at) (i32.const 16)))
          (br_if $groups (i32.lt_u (local.get $at) (local.get $length)))
          (return (local.get $length))))
      (local.set $at (i32.add (local.get $at) (i32.ctz (local.get $found))))
      (if (i32.eq (i32.load8_u (local.get $at)) (i32.const 34)) (then (return (local.get $at))))
      (local.set $at (i32.add (local.get $at) (i32.const 2)))
      (br_if $groups (i32.lt_u (local.get $at) (local.get $length))))
    (local.get $at))

  ;; Returns the offset after the bracket at which the depth reaches 0, or −1. It reads whole blocks.
  (func (export "scan") (param $length i32) (result i32)
    (local $at i32) (local $bytes v128) (local $shift i64) (local $bit i64)
    (local $quotes i64) (local $backslashes i64) (local $opens i64) (local $closes i64)
    (local $escaped i64) (local $strings i64)
    (loop $blocks
      (local.set $quotes (local.tee $backslashes (local.tee $opens (local.tee $closes (i64.const 0)))))
      (local.set $shift (i64.const 0))
      (loop $groups
        (local.set $bytes (v128.load (local.get $at)))
        (local.set $quotes (i64.or (local.get $quotes) (i64.shl
          (i64.extend_i32_u (i8x16.bitmask (i8x16.eq (local.get $bytes) (i8x16.splat (i32.const 34)))))
          (local.get $shift))))
        (local.set $backslashes (i64.or (local.get $backslashes) (i64.shl
          (i64.extend_i32_u (i8x16.bitmask (i8x16.eq (local.get $bytes) (i8x16.splat (i32.const 92)))))
          (local.get $shift))))
        ;; Brackets and braces differ only in bit 5.
        (local.set $bytes (v128.or (local.get $bytes) (i8x16.splat (i32.const 32))))
        (local.set $opens (i64.or (local.get $opens) (i64.shl
          (i64.extend_i32_u (i8x16.bitmask (i8x16.eq (local.get $bytes) (i8x16.splat (i32.const 123)))))
          (local.get $shift))))
        (local.set $closes (i64.or (local.get $closes) (i64.shl
          (i64.extend_i32_u (i8x16.bitmask (i8x16.eq (local.get $bytes) (i8x16.splat (i32.const 125)))))
          (local.get $shift))))
        (local.set $at (i32.add (local.get $at) (i32.const 16)))
        (br_if $groups (i64.ne (local.tee $shift (i64.add (local.get $shift) (i64.const 16))) (i64.const 64))))

      ;; Each backslash that is not escaped itself escapes the next byte.
      (local.set $escaped (global.get $escapesNext))
      (global.set $escapesNext (i64.const 0))
      (block $done
        (loop $escapes
          (local.set $backslashes (i64.and (local.get $backslashes) (i64.xor (local.get $escaped) (i64.const -1))))
          (br_if $done (i64.eqz (local.get $backslashes)))
          (local.set $bit (i64.shl (i64.const 1) (i64.ctz (local.get $backslashes))))
          (local.set $backslashes (i64.xor (local.get $backslashes) (local.get $bit)))
          (local.set $escaped (i64.or (local.get $escaped) (i64.shl (local.get $bit) (i64.const 1))))
          (global.set $escapesNext (i64.shr_u (local.get $bit) (i64.const 63)))
          (br $escapes)))

      ;; A byte is in a string if an odd number of quotes precede it.
      (local.set $strings (i64.and (local.get $quotes) (i64.xor (local.get $escaped) (i64.const -1))))
      (local.set $strings (i64.xor (local.get $strings) (i64.shl (local.get $strings) (i64.const 1))))
      (local.set $strings (i64.xor (local.get $strings) (i64.shl (local.get $strings) (i64.const 2))))
      (local.set $strings (i64.xor (local.get $strings) (i64.shl (local.get $strings) (i64.const 4))))
      (local.set $strings (i64.xor (local.get $strings) (i64.shl (local.get $strings) (i64.const 8))))
      (local.set $strings (i64.xor (local.get $strings) (i64.shl (local.get $strings) (i64.const 16))))
      (local.set $strings (i64.xor (local.get $strings) (i64.shl (local.get $strings) (i64.const 32))))
      (local.set $strings (i64.xor (local.get $strings) (global.get $inString)))
      (global.set $inString (i64.shr_s (local.get $strings) (i64.const 63)))
      (local.set $opens (i64.and (local.get $opens) (i64.xor (local.get $strings) (i64.const -1))))
      (local.set $closes (i64.and (local.get $closes) (i64.xor (local.get $strings) (i64.const -1))))

      (block $done
        (loop $brackets
          (br_if $done (i64.eqz (local.get $closes)))
          (local.set $bit (i64.shl (i64.const 1) (i64.ctz (local.get $closes))))
          (local.set $closes (i64.xor (local.get $closes) (local.get $bit)))
          (global.set $depth (i64.sub (global.get $depth) (i64.const 1)))
          (br_if $brackets (i64.ne (i64.const 0) (i64.add
            (global.get $depth)
            (i64.popcnt (i64.and (local.get $opens) (i64.sub (local.get $bit) (i64.const 1)))))))
          (return (i32.sub (local.get $at) (i32.wrap_i64 (i64.clz (local.get $bit)))))))
      (global.set $depth (i64.add (global.get $depth) (i64.popcnt (local.get $opens))))
      (br_if $blocks (i32.lt_u (local.get $at) (local.get $length))))
    (i32.const -1)))
