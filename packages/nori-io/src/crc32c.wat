;; CRC-32C of long inputs without a table lookup per byte, after "Chorba: A novel CRC32 implementation" (Sam Russell,
;; 2024).
;;
;; A message is a polynomial whose first byte has the highest coefficients. The checksum is its remainder mod P. Since
;;
;;   x^1672 + x^1152 + x^432 + x^312 + x^112 + 1 = 0 (mod P)
;;
;; a byte can be eliminated by XORing it into the bytes 65, 155, 170, 195 and 209 after it (1672 / 8 = 209,
;; (1672 - 1152) / 8 = 65, and so on). Working from the front leaves the last 209 to 224 bytes for table lookups. Each
;; 16-byte block y of eliminated bytes is the message XOR the y values 65, 155, … bytes earlier.
;;
;; Memory, in bytes, one page of 64 KiB:
;;
;;      0   table of slicing by 8: 8 x 256 words, filled in by the caller
;;   8192   the remaining bytes, for table lookups (224)
;;   8448   zeros (256)
;;   8704   y (8192), followed by zeros
;;  17408   the message (8192), filled in by the caller; bytes after its length are ignored
;;
;; `node scripts/assemble.mjs` assembles this file into crc32c-wasm.ts.
(module
  (memory (export "memory") 1)

  ;; Updates the state (the checksum's complement) with $length message bytes, 256 to 8192. Modifies the message.
  (func (export "update") (param $length i32) (param $state i32) (result i32)
    (local $at i32)
    (local $end i32)
    (local $crc i32)
    (local $eight i64)

    (i32.store offset=17408 (i32.const 0) (i32.xor (i32.load offset=17408 (i32.const 0)) (local.get $state)))

    ;; Eliminate whole 16-byte blocks, leaving at least 209 bytes.
    (local.set $end (i32.and (i32.sub (local.get $length) (i32.const 209)) (i32.const -16)))
    (loop $take
      (v128.store offset=8704 (local.get $at)
        (v128.xor
          (v128.xor (v128.load offset=8495 (local.get $at))     ;; 209 before
            (v128.xor (v128.load offset=8509 (local.get $at))   ;; 195 before
                      (v128.load offset=8534 (local.get $at)))) ;; 170 before
          (v128.xor
            (v128.xor (v128.load offset=8549 (local.get $at))   ;; 155 before
                      (v128.load offset=17408 (local.get $at))) ;; the message
            (v128.load offset=8639 (local.get $at)))))          ;; 65 before
      (br_if $take (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 16))) (local.get $end))))

    ;; Fold the eliminated bytes into the remaining ones.
    (loop $add
      (v128.store offset=8704 (local.get $at) (v128.const i64x2 0 0))
      (v128.store offset=8192 (i32.sub (local.get $at) (local.get $end))
        (v128.xor
          (v128.xor (v128.load offset=8495 (local.get $at))
            (v128.xor (v128.load offset=8509 (local.get $at))
                      (v128.load offset=8534 (local.get $at))))
          (v128.xor
            (v128.xor (v128.load offset=8549 (local.get $at))
                      (v128.load offset=17408 (local.get $at)))
            (v128.load offset=8639 (local.get $at)))))
      (br_if $add (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 16))) (local.get $length))))

    ;; Look up the remaining bytes, eight at a time and then singly.
    (local.set $end (i32.sub (local.get $length) (local.get $end)))
    (local.set $at (i32.const 0))
    (loop $eights
      (local.set $eight
        (i64.xor (i64.load offset=8192 (local.get $at)) (i64.extend_i32_u (local.get $crc))))
      (local.set $crc
        (i32.xor
          (i32.xor
            (i32.xor
              (i32.load offset=7168
                (i32.wrap_i64 (i64.and (i64.shl (local.get $eight) (i64.const 2)) (i64.const 1020))))
              (i32.load offset=6144
                (i32.wrap_i64 (i64.and (i64.shr_u (local.get $eight) (i64.const 6)) (i64.const 1020)))))
            (i32.xor
              (i32.load offset=5120
                (i32.wrap_i64 (i64.and (i64.shr_u (local.get $eight) (i64.const 14)) (i64.const 1020))))
              (i32.load offset=4096
                (i32.wrap_i64 (i64.and (i64.shr_u (local.get $eight) (i64.const 22)) (i64.const 1020))))))
          (i32.xor
            (i32.xor
              (i32.load offset=3072
                (i32.wrap_i64 (i64.and (i64.shr_u (local.get $eight) (i64.const 30)) (i64.const 1020))))
              (i32.load offset=2048
                (i32.wrap_i64 (i64.and (i64.shr_u (local.get $eight) (i64.const 38)) (i64.const 1020)))))
            (i32.xor
              (i32.load offset=1024
                (i32.wrap_i64 (i64.and (i64.shr_u (local.get $eight) (i64.const 46)) (i64.const 1020))))
              (i32.load offset=0
                (i32.wrap_i64 (i64.and (i64.shr_u (local.get $eight) (i64.const 54)) (i64.const 1020))))))))
      (local.set $at (i32.add (local.get $at) (i32.const 8)))
      (br_if $eights (i32.le_u (i32.add (local.get $at) (i32.const 8)) (local.get $end))))
    (block $done
      (loop $singles
        (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $crc
          (i32.xor (i32.shr_u (local.get $crc) (i32.const 8))
            (i32.load (i32.shl
              (i32.and (i32.xor (local.get $crc) (i32.load8_u offset=8192 (local.get $at))) (i32.const 255))
              (i32.const 2)))))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (br $singles)))
    (local.get $crc)))
