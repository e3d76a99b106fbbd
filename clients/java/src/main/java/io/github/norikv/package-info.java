/**
 * The NoriKV client. Start with {@link io.github.norikv.NoriClient#connect}. No method accepts or returns {@code null}.
 */
@NullMarked
package io.github.norikv;

import org.jspecify.annotations.NullMarked;
